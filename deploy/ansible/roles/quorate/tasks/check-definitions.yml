# A definition may contain a console password. Without no_log, Ansible prints it and writes it to the host's syslog.
- name: Compare the definitions
  ansible.builtin.command:
    argv: "{{ ['quorate'] + _quorate_define + ['--dry-run'] }}"
    stdin: "{{ _quorate_xml[item] }}"
  register: _quorate_compared
  changed_when: false
  failed_when: false
  check_mode: false
  no_log: true
  loop: "{{ _quorate_declared_vms | rejectattr('state', 'eq', 'absent') | map(attribute='name') | list }}"

- name: Read the comparisons
  ansible.builtin.set_fact:
    _quorate_comparisons: "{{ _quorate_comparisons | combine({item.item: _quorate_comparison}) }}"
  no_log: true
  loop: "{{ _quorate_compared.results }}"
  vars:
    _quorate_comparison: "{{ _quorate_answer | combine({'refusal': '' if item.rc | default(1) == 0 else _quorate_refusal}) }}"

- name: Check the definitions
  ansible.builtin.assert:
    that: _quorate_problems | trim | length == 0
    fail_msg: "{{ _quorate_problems | trim }}"
    quiet: true
  vars:
    # The list of VMs may be incomplete just after an election, and defining a running VM as stopped would shut it down.
    _quorate_problems: >-
      {%- for vm in _quorate_declared_vms if vm.state != 'absent' -%}
        {%- set found = _quorate_comparisons[vm.name] -%}
        {%- if found.refusal -%}
          {%- if not (_quorate_will_forget and found.get('error', {}).get('code') == 'MACHINE_EXISTS') -%}
            {{ vm.name }}: {{ found.refusal }}{{ ' ' }}
            {%- if '--force' in found.refusal -%}
              For --force, give {{ vm.name }} allow_replace: true for one run.{{ ' ' }}
            {%- endif -%}
          {%- endif -%}
        {%- elif vm.name not in _quorate_known_vms and 'new' not in found.changes -%}
          {{ vm.name }} is managed already, but was not listed yet. Run the play again.{{ ' ' }}
        {%- elif found.replaces + found.outdated and not vm.allow_replace | bool -%}
          {%- if found.replaces -%}
            {{ vm.name }} would lose {{ found.replaces | join(' and ') }}.{{ ' ' }}
          {%- endif -%}
          {%- for warning in found.outdated -%}
            {{ vm.name }}: {{ warning }}.{{ ' ' }}
          {%- endfor -%}
          Correct its xml{{ ' (see: quorate vm dumpxml ' ~ vm.name | quote ~ ')' if vm.name in _quorate_known_vms else '' }}.{{ ' ' -}}
          If the change is intended, give {{ vm.name }} allow_replace: true for one run.{{ ' ' }}
        {%- endif -%}
      {%- endfor -%}
