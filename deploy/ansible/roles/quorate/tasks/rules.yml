# Old rules are removed before new ones are added, because Quorate refuses rules that contradict each other.
- name: Change rules and groups
  # Otherwise Ansible ends the play before the rescue.
  any_errors_fatal: false
  block:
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
        {{ stale if quorate_reset_unlisted | bool else [] }}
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
        {%- for vm in _quorate_declared_vms if vm.name in known and vm.state != 'absent' and 'after' in vm -%}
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
      when: _quorate_policy_flags | length > 0
      loop_control:
        label: "{{ item.name }}"
      vars:
        # In check mode the tasks above have not acted, so these refusals do not mean that the real run fails.
        _quorate_code: "{{ (_quorate_result.stdout | default('{}', true) | from_json).get('error', {}).get('code') }}"
        _quorate_needs_earlier_change: >-
          {{ ansible_check_mode and (
               (_quorate_code == 'MACHINE_UNKNOWN' and ([item.name] + item.after | default([])) | reject('in', _quorate_known_vms) | list
                  is subset(_quorate_declared_vms | rejectattr('state', 'eq', 'absent') | map(attribute='name') | list))
               or (_quorate_code == 'CONFIG_INVALID' and (_quorate_removed_groups is changed or _quorate_shortened_orders is changed))) }}

    - name: Add groups
      ansible.builtin.command:
        argv: "{{ _quorate_program + ['group', 'add'] + (['--soft'] if item.soft else []) + ['--', item.placement] + item.members }}"
      register: _quorate_added_groups
      check_mode: false
      loop: "{{ _quorate_declared_groups | reject('in', _quorate_known_groups) | list }}"
      loop_control:
        label: "{{ item.placement }} {{ item.members | join(' ') }}"

  rescue:
    # They may contradict the removed groups.
    - name: Take back the new groups
      ansible.builtin.command:
        argv: "{{ _quorate_program + ['group', 'remove', '--'] + item.members }}"
      ignore_errors: true
      loop: >-
        {%- set new = [] -%}
        {%- for result in (_quorate_added_groups | default({})).results | default([]) if result is not failed and _quorate_lost_groups -%}
          {%- set _ = none if result.item | combine({'soft': not result.item.soft}) in _quorate_known_groups else new.append(result.item) -%}
        {%- endfor -%}
        {{ new }}
      loop_control:
        label: "{{ item.placement }} {{ item.members | join(' ') }}"

    - name: Restore the removed groups
      ansible.builtin.command:
        argv: "{{ _quorate_program + ['group', 'add'] + (['--soft'] if item.soft else []) + ['--', item.placement] + item.members }}"
      register: _quorate_restored_groups
      ignore_errors: true
      loop: "{{ _quorate_lost_groups }}"
      loop_control:
        label: "{{ item.placement }} {{ item.members | join(' ') }}"

    - name: Fail after the error above
      any_errors_fatal: true
      ansible.builtin.fail:
        msg: >-
          Not all rules and groups were set. Correct the error above, and run the play again.
          {%- for result in _quorate_restored_groups.results | default([]) if result is failed %}
          The group {{ result.item.placement }} {{ result.item.members | join(' ') }} could not be restored, and may be missing.
          {%- endfor -%}
  vars:
    # A removal that failed may have been committed all the same.
    _quorate_lost_groups: "{{ _quorate_removed_groups.results | default([]) | map(attribute='item') | list }}"
