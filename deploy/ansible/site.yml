# An example: ansible-playbook -i inventory.yml site.yml. See docs/manual/ansible.md.
- name: Run a database and two web servers on a Quorate cluster
  hosts: quorate
  become: true
  gather_facts: false
  vars:
    quorate_package: quorate.deb
    quorate_address: 172.31.223.100/24
    quorate_vms:
      - name: db1
        xml: "{{ lookup('ansible.builtin.file', 'vms/db1.xml') }}"
        prio: 10
      - name: web1
        xml: "{{ lookup('ansible.builtin.file', 'vms/web1.xml') }}"
        after: [db1]
      - name: web2
        xml: "{{ lookup('ansible.builtin.file', 'vms/web2.xml') }}"
        after: [db1]
    quorate_groups:
      - placement: apart
        members: [web1, web2]
        soft: true
  roles:
    - quorate
