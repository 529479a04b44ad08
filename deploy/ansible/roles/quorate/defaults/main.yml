# meta/argument_specs.yml describes these variables: ansible-doc -t role -r roles quorate
quorate_cluster_name: quorate
quorate_ports: []
quorate_voter: false
quorate_ssh_name: "{{ ansible_host | default(inventory_hostname) }}"
quorate_vms: []
quorate_groups: []
quorate_reset_unlisted: false
quorate_open_ports: false
