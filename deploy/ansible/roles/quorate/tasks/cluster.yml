- name: Find out whether the host is a node
  ansible.builtin.command: systemctl is-enabled quorate.service
  register: _quorate_unit
  changed_when: false
  failed_when: false
  check_mode: false

- name: Find out whether it has a quorum
  ansible.builtin.command: quorate status --json
  register: _quorate_status
  changed_when: false
  failed_when: false
  check_mode: false
  when: _quorate_unit.stdout == 'enabled'

# A node that is enabled but stopped is in maintenance, and stays stopped.
- name: Classify the host
  ansible.builtin.set_fact:
    _quorate_host:
      name: "{{ inventory_hostname }}"
      ssh_name: "{{ quorate_ssh_name }}"
      is_voter: "{{ quorate_voter | bool }}"
      is_node: "{{ _quorate_unit.stdout == 'enabled' }}"
      has_quorum: "{{ (_quorate_status.stdout | default('{}', true) | from_json).quorate | default('no') == 'yes' }}"

- name: Create or extend the cluster
  run_once: true
  any_errors_fatal: true
  block:
    - name: Choose the host that runs the commands
      ansible.builtin.set_fact:
        _quorate_command_host: "{{ (_quorate_hosts | selectattr('has_quorum') | list + _quorate_nodes + _quorate_hosts)[0].name }}"
        _quorate_has_cluster: "{{ _quorate_nodes | length > 0 }}"
        _quorate_newcomers: "{{ _quorate_hosts | rejectattr('is_node') | list }}"

    # The hosts that are left out may be the cluster.
    - name: Refuse to create a cluster under --limit
      ansible.builtin.assert:
        that: ansible_limit is not defined
        fail_msg: No cluster is created under --limit, because the other hosts may have one. Run the play on all hosts.
        quiet: true
      when: not _quorate_has_cluster

    # The hosts that do not answer may be the cluster.
    - name: Require all hosts for a new cluster
      ansible.builtin.assert:
        that: _quorate_failed | length == 0
        fail_msg: "No cluster is created while these hosts have failed: {{ _quorate_failed | join(', ') }}."
        quiet: true
      vars:
        _quorate_failed: "{{ ansible_play_hosts_all | difference(ansible_play_hosts) }}"
      when: not _quorate_has_cluster

    - name: Report the hosts that would join
      ansible.builtin.debug:
        msg: >-
          {{ _quorate_newcomers | map(attribute='name') | join(', ') }} would
          {{ 'join the cluster' if _quorate_has_cluster else 'form a new cluster, which would get all listed VMs and groups' }}.
      changed_when: true
      when: ansible_check_mode and _quorate_newcomers | length > 0

    # These commands call sudo themselves. Under become they would lose a forwarded ssh agent.
    - name: Create the cluster
      ansible.builtin.command:
        argv: >-
          {{ ['quorate', 'up']
             + _quorate_newcomers | rejectattr('is_voter') | map(attribute='ssh_name') | list
             + _quorate_newcomers | selectattr('is_voter') | map(attribute='ssh_name') | map('regex_replace', '^', '--voter=') | list
             + quorate_ports | map('string') | map('regex_replace', '^', '--port=') | list
             + (['--service=' ~ quorate_service] if quorate_service is defined else [])
             + (['--token=' ~ quorate_token_ms] if quorate_token_ms is defined else [])
             + (['--address=' ~ quorate_address] if quorate_address is defined else [])
             + (['--rings=' ~ (quorate_rings | join(',') or 'none')] if quorate_rings is defined else [])
             + _quorate_port_flags
             + ['--name=' ~ quorate_cluster_name, '--yes'] }}
      become: false
      delegate_to: "{{ _quorate_command_host }}"
      when: not _quorate_has_cluster

    - name: Add hosts to the cluster
      ansible.builtin.command:
        argv: "{{ ['quorate', 'node', 'add', item.ssh_name, '--yes'] + _quorate_port_flags + (['--voter'] if item.is_voter else []) }}"
      become: false
      delegate_to: "{{ _quorate_command_host }}"
      loop: "{{ _quorate_newcomers if _quorate_has_cluster else [] }}"
      loop_control:
        label: "{{ item.name }}"
