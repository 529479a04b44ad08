- name: Refuse to run in batches
  ansible.builtin.assert:
    that: ansible_play_batch | length == ansible_play_hosts | length
    fail_msg: The role sets up all hosts together. Remove serial from the play.
    quiet: true

# The argument specs cannot express these rules, and they accept a text in place of a list without converting it.
- name: Check the VMs and groups
  ansible.builtin.assert:
    that: _quorate_problems | trim | length == 0
    fail_msg: "{{ _quorate_problems }}"
    quiet: true
  vars:
    _quorate_problems: >-
      {%- for name, entries in quorate_vms | map(attribute='name') | map('string') | zip(quorate_vms) | groupby(0) -%}
        {%- set vm = entries[0][1] -%}
        {%- if entries | length > 1 -%}
          quorate_vms lists {{ name }} more than once.{{ ' ' }}
        {%- elif vm.state | default('running') != 'absent' and vm.xml | default('', true)
            is not search('<name>\s*' ~ name | regex_escape ~ '\s*</name>') -%}
          The xml of {{ name }} must be the text of a definition with <name>{{ name }}</name>.{{ ' ' }}
        {%- endif -%}
        {%- if vm.after | default([]) is string -%}
          The after of {{ name }} must be a list, in brackets.{{ ' ' }}
        {%- endif -%}
      {%- endfor -%}
      {%- for group in quorate_groups if group.members is string or group.members | unique | length < 2 -%}
        The members of a group must be a list of at least two VMs, not {{ group.members }}.{{ ' ' }}
      {%- endfor -%}
