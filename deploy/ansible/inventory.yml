quorate:
  hosts:
    172.31.223.46:
    172.31.223.47:
    172.31.223.48:
  vars:
    ansible_user: root
    # One host creates the cluster over ssh. With the agent forwarded, it needs no key of its own.
    ansible_ssh_extra_args: -o ForwardAgent=yes
    ansible_pipelining: true
