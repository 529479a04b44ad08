# New VMs are defined as stopped and started last, so that their rules and groups hold from the first start on.
# Old rules are removed before new ones are added, because Quorate refuses rules that contradict each other.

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
    _quorate_declared_vms: >-
      {%- set vms = [] -%}
      {%- for given in quorate_vms -%}
        {%- set vm = _quorate_vm_defaults | combine(dict(given.items() | rejectattr(1, 'none'))) -%}
        {%- set _ = vms.append(vm | combine({'name': vm.name | string, 'after': vm.after | map('string') | list})) -%}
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

- name: Forget VMs
  ansible.builtin.command:
    argv: "{{ _quorate_program + ['vm', 'forget', '--', item] }}"
  check_mode: false
  loop: "{{ _quorate_declared_vms | selectattr('state', 'eq', 'absent') | map(attribute='name') | select('in', _quorate_known_vms) | list }}"

# The list may be incomplete just after an election, and defining a running VM as stopped would shut it down.
- name: Make sure that the new VMs are new
  ansible.builtin.command:
    argv: [quorate, vm, define, "-", --dry-run, --json]
    stdin: "{{ item.xml }}"
  register: _quorate_result
  changed_when: false
  failed_when: _quorate_result.rc != 0 or 'new' not in (_quorate_result.stdout | from_json).changes
  loop: "{{ _quorate_declared_vms | rejectattr('state', 'eq', 'absent') | rejectattr('name', 'in', _quorate_known_vms) | list }}"
  loop_control:
    label: "{{ item.name }}"

# The host that has a known VM sees its local disks.
- name: Define VMs
  ansible.builtin.command:
    argv: >-
      {{ ['quorate', 'vm', 'define', '-', '--json'] + _quorate_dry_run
         + (['--node=' ~ _quorate_known_vms[item.name].keeper] if item.name in _quorate_known_vms else ['--stopped', '--anywhere']) }}
    stdin: "{{ item.xml }}"
  register: _quorate_result
  changed_when: _quorate_result.rc == 0 and (_quorate_result.stdout | from_json).changed
  check_mode: false
  loop: "{{ _quorate_declared_vms | rejectattr('state', 'eq', 'absent') | list }}"
  loop_control:
    label: "{{ item.name }}"

- name: Remove groups
  ansible.builtin.command:
    argv: "{{ _quorate_program + ['group', 'remove', '--'] + item.members }}"
  register: _quorate_removed_groups
  check_mode: false
  loop: >-
    {%- set stale = [] -%}
    {%- set names = _quorate_declared_vms | map(attribute='name') | list -%}
    {%- set kept = _quorate_declared_groups | map(attribute='placement') | zip(_quorate_declared_groups | map(attribute='members')) | list -%}
    {%- for group in _quorate_known_groups if (group.placement, group.members) not in kept and group.members is subset(names) -%}
      {%- set _ = stale.append(group) -%}
    {%- endfor -%}
    {{ stale }}
  loop_control:
    label: "{{ item.placement }} {{ item.members | join(' ') }}"

- name: Remove VMs from start orders
  ansible.builtin.command:
    argv: "{{ _quorate_program + ['vm', 'policy', '--after=' ~ item.after | map('regex_replace', '$', ',') | join, '--', item.name] }}"
  register: _quorate_shortened_orders
  check_mode: false
  loop: >-
    {%- set shortened = [] -%}
    {%- set known = _quorate_known_vms -%}
    {%- for vm in _quorate_declared_vms if vm.name in known and vm.state != 'absent' -%}
      {%- set before = known[vm.name].get('rules', {}).get('after', []) -%}
      {%- if before is not subset(vm.after) -%}
        {%- set _ = shortened.append({'name': vm.name, 'after': before | select('in', vm.after) | list}) -%}
      {%- endif -%}
    {%- endfor -%}
    {{ shortened }}
  loop_control:
    label: "{{ item.name }}"

# The module command would expand a $ in a probe's URL.
- name: Set policies and rules
  ansible.builtin.shell:
    cmd: "{{ (['quorate', 'vm', 'policy', '--json'] + _quorate_dry_run + _quorate_policy_flags + ['--', item.name]) | map('quote') | join(' ') }}"
  register: _quorate_result
  changed_when: (_quorate_result.stdout | default('{}', true) | from_json).changed | default(_quorate_needs_earlier_change)
  failed_when: _quorate_result.rc != 0 and not _quorate_needs_earlier_change
  check_mode: false
  loop: "{{ _quorate_declared_vms | rejectattr('state', 'eq', 'absent') | list }}"
  loop_control:
    label: "{{ item.name }}"
  vars:
    # In check mode the tasks above have not acted, so these refusals do not mean that the real run fails.
    _quorate_code: "{{ (_quorate_result.stdout | default('{}', true) | from_json).get('error', {}).get('code') }}"
    _quorate_needs_earlier_change: >-
      {{ ansible_check_mode and (
           (_quorate_code == 'MACHINE_UNKNOWN' and ([item.name] + item.after) | reject('in', _quorate_known_vms) | list
              is subset(_quorate_declared_vms | rejectattr('state', 'eq', 'absent') | map(attribute='name') | list))
           or (_quorate_code == 'CONFIG_INVALID' and (_quorate_removed_groups is changed or _quorate_shortened_orders is changed))) }}

- name: Add groups
  ansible.builtin.command:
    argv: "{{ _quorate_program + ['group', 'add'] + (['--soft'] if item.soft else []) + ['--', item.placement] + item.members }}"
  check_mode: false
  loop: "{{ _quorate_declared_groups | reject('in', _quorate_known_groups) | list }}"
  loop_control:
    label: "{{ item.placement }} {{ item.members | join(' ') }}"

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
