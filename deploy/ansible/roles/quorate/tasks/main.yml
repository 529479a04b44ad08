- name: Check the play and the variables
  ansible.builtin.import_tasks: check.yml
  run_once: true
  any_errors_fatal: true

- name: Install Quorate
  ansible.builtin.import_tasks: package.yml

- name: Form the cluster
  ansible.builtin.import_tasks: cluster.yml

- name: Declare VMs and groups
  ansible.builtin.include_tasks:
    file: vms.yml
    apply:
      run_once: true
      any_errors_fatal: true
      delegate_to: "{{ _quorate_command_host }}"
  run_once: true
  when:
    - quorate_vms | length + quorate_groups | length > 0
    # In check mode, a new cluster is not there to be asked.
    - _quorate_has_cluster or not ansible_check_mode
