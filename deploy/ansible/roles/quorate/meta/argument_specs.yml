argument_specs:
  main:
    short_description: Install a Quorate cluster and declare its VMs
    description:
      - The hosts of the play form one cluster. VMs that are not listed are left alone.
    options:
      quorate_package:
        type: path
        description: Quorate's .deb or .rpm file on the control node. Needed only for hosts that lack Quorate.
      quorate_open_ports:
        type: bool
        default: false
        description: Whether closed ports are opened in firewalld or ufw when a host joins.
      quorate_address:
        type: str
        description: The cluster address with its mask, such as 10.0.0.50/24. Used when the cluster is created.
      quorate_cluster_name:
        type: str
        default: quorate
        description: Used when the cluster is created.
      quorate_service:
        type: str
        description: The systemd unit that runs on the master. Used when the cluster is created.
      quorate_ports:
        type: list
        elements: int
        default: []
        description: The ports of that service. Used when the cluster is created.
      quorate_token_ms:
        type: int
        description: How long a host may be silent. Used when the cluster is created. By default it is measured.
      quorate_rings:
        type: list
        elements: str
        description: The networks for heartbeats besides ring 0, such as 10.0.1.0/24. Used when the cluster is created. By default, those that all hosts share.
      quorate_voter:
        type: bool
        default: false
        description: This host votes but never becomes master. Used when the host joins.
      quorate_ssh_name:
        type: str
        description: The name by which the other hosts reach this one with ssh. By default, its ansible_host.
      quorate_reset_unlisted:
        type: bool
        default: false
        description:
          - Reset each policy and rule that a VM of quorate_vms does not list, even if it was set by command.
          - Also remove each group that is not listed and has only VMs of quorate_vms.
      quorate_vms:
        type: list
        elements: dict
        default: []
        description: The VMs. A policy or rule that a VM does not list is left as it is.
        options:
          name:
            type: str
            required: true
            description: The same as the name in its XML.
          xml:
            type: str
            description: The text of its libvirt definition. Needed unless the state is absent.
          state:
            type: str
            choices: [running, stopped, defined, absent]
            description:
              - Without a state, a new VM is started, and any other is left as it is.
              - With defined, the role neither starts nor stops it.
              - With absent, it is shut down and forgotten. Its disks stay.
          allow_replace:
            type: bool
            default: false
            description: Accept an xml that lacks the VM's UUID or one of its disks, names a disk with old data, or is an outdated output of vm dumpxml. Set it for one run.
          prio:
            type: int
            description: Higher is started first.
          move:
            type: str
            choices: [live, restart, live-or-restart]
            description: How it leaves a host.
          relocate_after:
            type: str
            description: How long it waits for a lost host, such as 30s.
          # Generated from packages/contracts/src/vm/rule-declarations.ts. Do not edit.
          after:
            type: list
            elements: str
            description: "The VMs that must be ready before this one starts, and that are shut down after it. A VM that is unknown or was stopped on purpose is not waited for."
          after_timeout:
            type: str
            description: "How long the VM waits for those in `after`. Then it starts anyway. Such as 30s or 5m."
          probe:
            type: str
            description: "How the VM's host checks that the guest works: a TCP port accepts a connection, a URL answers with a status from 200 to 399, or the QEMU guest agent answers. A failed probe restarts the guest only with `on_failure: restart`. Write tcp://ADDRESS:PORT, an HTTP URL, or agent."
          probe_grace:
            type: str
            description: "How long the guest may take from its start or reboot until its probe passes. Such as 30s or 5m."
          probe_timeout:
            type: str
            description: "How long the probe must fail without a break before the guest counts as failed. Such as 30s or 5m."
          ready_after:
            type: str
            description: "How long after its start the guest counts as ready. Only for a VM without a probe. Such as 30s or 5m."
          on_failure:
            type: str
            choices: ["report", "restart"]
            description: "What happens to a guest that has panicked, tripped its watchdog or failed its probe."
          max_restarts:
            type: int
            description: "How often within an hour the VM is restarted after a failure."
          on_shutdown:
            type: str
            choices: ["restart", "stay-off"]
            description: "What happens to a guest that shuts itself down. With `libvirt_tools: follow` the default is `stay-off`."
          shutdown_grace:
            type: str
            description: "How long the guest may take to shut down before it is forced off. Such as 30s or 5m."
          hosts:
            type: list
            elements: str
            description: "The only hosts on which the VM may run. By node id, name or address."
          prefer:
            type: list
            elements: str
            description: "The hosts that the VM prefers, the best first. By node id, name or address."
          failback:
            type: bool
            description: "Whether the VM is live-migrated to a host in `prefer` once that host has been healthy for a minute."
          leave_network:
            type: bool
            description: "Whether a VM on a NAT, routed or isolated libvirt network may run on other hosts. Without this it is neither moved nor restarted elsewhere."
          # End of the generated options.
      quorate_groups:
        type: list
        elements: dict
        default: []
        description: Affinity and anti-affinity groups.
        options:
          placement:
            type: str
            required: true
            choices: [apart, together]
            description: Whether the members run on different hosts or on one.
          members:
            type: list
            elements: str
            required: true
            description: The names of the VMs.
          soft:
            type: bool
            default: false
            description: The group never keeps a VM down.
