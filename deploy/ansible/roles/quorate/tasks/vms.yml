# New VMs are defined as stopped and started last, so that their rules and groups hold from the first start on.

# A cluster that was just created takes a moment to manage VMs.
- name: List the VMs
  ansible.builtin.command: quorate vm list --json
  register: _quorate_vm_list
  until: _quorate_vm_list.rc == 0 and (_quorate_vm_list.stdout | from_json).masterKnown
  retries: 15
  delay: 2
  changed_when: false
  check_mode: false

- name: List the groups
  ansible.builtin.command: quorate group list --json
  register: _quorate_group_list
  changed_when: false
  check_mode: false

- name: Complete the declarations
  ansible.builtin.set_fact:
    _quorate_known_vms: "{{ dict(_quorate_lines | map(attribute='vm') | zip(_quorate_lines)) }}"
    _quorate_known_groups: >-
      {%- set known = [] -%}
      {%- for group in (_quorate_group_list.stdout | from_json).groups -%}
        {%- set _ = known.append({'placement': group.placement, 'members': group.members | sort(case_sensitive=true), 'soft': not group.strict}) -%}
      {%- endfor -%}
      {{ known }}
    # An empty value counts as a missing one, and YAML reads a name such as 100 as a number.
    # The xml is left out, because Ansible prints the item of a task that fails.
    _quorate_declared_vms: >-
      {%- set vms = [] -%}
      {%- for given in quorate_vms -%}
        {%- set name = given.name | string -%}
        {%- set state = 'defined' if name in _quorate_lines | map(attribute='vm') | list else 'running' -%}
        {%- set vm = {'state': state, 'allow_replace': false} | combine(
              _quorate_policy_defaults if quorate_reset_unlisted | bool else {},
              dict(given.items() | rejectattr(1, 'none') | rejectattr(0, 'eq', 'xml')),
              {'name': name}) -%}
        {%- set _ = vms.append(vm | combine({'after': vm.after | map('string') | list} if 'after' in vm else {})) -%}
      {%- endfor -%}
      {{ vms }}
    _quorate_declared_groups: >-
      {%- set declared = [] -%}
      {%- for group in quorate_groups -%}
        {%- set members = group.members | map('string') | unique(case_sensitive=true) | sort(case_sensitive=true) -%}
        {%- set _ = declared.append({'placement': group.placement, 'members': members, 'soft': group.soft | default(false) | bool}) -%}
      {%- endfor -%}
      {{ declared }}
  vars:
    _quorate_lines: "{{ (_quorate_vm_list.stdout | from_json).machines }}"

- name: Read the definitions
  ansible.builtin.set_fact:
    _quorate_comparisons: {}
    _quorate_xml: "{{ dict(quorate_vms | map(attribute='name') | map('string') | zip(quorate_vms | map(attribute='xml', default=''))) }}"
  no_log: true

- name: Check the definitions before anything changes
  ansible.builtin.import_tasks: check-definitions.yml
  vars:
    # A VM may take over the UUID or a disk of one that is forgotten below.
    _quorate_will_forget: "{{ _quorate_absent_vms | length > 0 }}"

- name: Forget VMs
  ansible.builtin.command:
    argv: "{{ _quorate_program + ['vm', 'forget', '--', item] }}"
  check_mode: false
  loop: "{{ _quorate_absent_vms }}"

- name: Check the definitions that clashed with a forgotten VM
  ansible.builtin.include_tasks: check-definitions.yml
  vars:
    _quorate_will_forget: false
  when: not ansible_check_mode and _quorate_comparisons | dict2items | selectattr('value.refusal') | list | length > 0

- name: Show notes on the definitions
  ansible.builtin.debug:
    msg: "{{ _quorate_notes }}"
  loop: "{{ _quorate_comparisons | list }}"
  when: _quorate_notes | length > 0
  vars:
    _quorate_notes: >-
      {%- set found = _quorate_comparisons[item] -%}
      {%- set notes = found.warnings | default([]) | list -%}
      {%- for key, label in [('replaces', 'loses '), ('obstacles', 'not relocatable by lease: '), ('elsewhere', 'on another host: ')] -%}
        {%- set _ = notes.extend(found.get(key, []) | map('regex_replace', '^', label)) -%}
      {%- endfor -%}
      {%- for lack in found.lacking | default([]) -%}
        {%- set _ = notes.append('missing on node ' ~ lack.nodes | join(' and node ') ~ ': ' ~ lack.what ~ '. ' ~ lack.remedy) -%}
      {%- endfor -%}
      {{ notes }}

# no_log hides a console password, but also names and errors. The next task shows those.
- name: Store the definitions that differ
  ansible.builtin.command:
    argv: "{{ ['quorate'] + _quorate_define }}"
    stdin: "{{ _quorate_xml[item] }}"
  register: _quorate_defined
  changed_when: false
  failed_when: false
  when: not ansible_check_mode
  no_log: true
  loop: "{{ _quorate_comparisons | dict2items | rejectattr('value.changed', 'false') | map(attribute='key') | list }}"

- name: Define VMs
  ansible.builtin.debug:
    msg: "{{ _quorate_comparisons[_quorate_name].changes | default([]) if _quorate_succeeded else _quorate_refusal }}"
  changed_when: _quorate_succeeded
  failed_when: not _quorate_succeeded
  loop: "{{ _quorate_defined.results | map(attribute='item') | list }}"
  loop_control:
    loop_var: _quorate_name
    index_var: _quorate_index
  vars:
    item: "{{ _quorate_defined.results[_quorate_index] }}"
    _quorate_succeeded: "{{ ansible_check_mode or item.rc | default(1) == 0 }}"

- name: Set rules and groups
  ansible.builtin.import_tasks: rules.yml

# One command for all VMs lets the master follow their start order.
- name: Stop and start VMs
  ansible.builtin.command:
    argv: "{{ _quorate_program + ['vm', item.verb, '--'] + item.names }}"
  check_mode: false
  loop: >-
    {%- set commands = [] -%}
    {%- set known = _quorate_known_vms -%}
    {%- for verb, state in [('stop', 'stopped'), ('start', 'running')] -%}
      {%- set names = [] -%}
      {%- for vm in _quorate_declared_vms if vm.state == state and known.get(vm.name, {}).get('wanted', 'stopped') != state -%}
        {%- set _ = names.append(vm.name) -%}
      {%- endfor -%}
      {%- set _ = commands.append({'verb': verb, 'names': names}) if names else none -%}
    {%- endfor -%}
    {{ commands }}
  loop_control:
    label: "{{ item.verb }} {{ item.names | join(' ') }}"
