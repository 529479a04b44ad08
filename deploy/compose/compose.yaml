# Runs one node. Use the same file on every host, and set QUORATE_NODE_ID in a .env file next to it.
# Run quorate init first; see README.md in this directory.
services:
  node:
    image: ${QUORATE_IMAGE:-quorate}
    build:
      context: ../..
      dockerfile: deploy/compose/Dockerfile
    # Every new image stops the container. With this flag, VMs that cannot be live-migrated keep running meanwhile.
    command: ["node", "run", "--node-id", "${QUORATE_NODE_ID:?set it in .env}", "--keep-local-machines"]
    # The cluster address, its gate and the heartbeats belong to the host's own network.
    network_mode: host
    # The supervisor signals and identifies processes by pid, so exited processes must be reaped.
    init: true
    environment:
      # Real-time scheduling and locked programs for the processes that renew leases.
      QUORATE_REAL_TIME: "${QUORATE_REAL_TIME:-yes}"
      # The gate monitor has its own container, below.
      QUORATE_GATE_MONITOR: container
    cap_drop: [ALL]
    cap_add:
      # Needed for addresses, nftables and resetting the sockets of a dead route.
      - NET_ADMIN
      # ARP and NDP use raw sockets.
      - NET_RAW
      # Needed for QUORATE_REAL_TIME.
      - SYS_NICE
      - IPC_LOCK
      # The rest are for a managed service's ports below 1024, files of other users, and signals to a service that has
      # changed its user.
      - NET_BIND_SERVICE
      - DAC_OVERRIDE
      - CHOWN
      - FOWNER
      - KILL
      - SETUID
      - SETGID
    volumes:
      # Keys and configuration, then votes, the committed configuration and the journal. They stay on the host across
      # images.
      - /etc/quorate:/etc/quorate
      - /var/lib/quorate:/var/lib/quorate
      # This state must last until the host reboots, so it must outlive the container.
      - /run/quorate:/run/quorate
      # VMs and libvirt run on the host, so they do not stop with the container. Access to libvirt's socket is
      # equivalent to root on the host. If libvirt is not installed, these directories are empty.
      - /run/libvirt:/run/libvirt:ro
      # Each VM's process runs as its own user, and Debian's libvirt lets only its own user traverse this directory.
      - /var/lib/libvirt/qemu:/var/lib/libvirt/qemu
      # The state of the VMs' TPMs. It is replicated to the other hosts, like the UEFI variables in the directory above.
      - /var/lib/libvirt/swtpm:/var/lib/libvirt/swtpm
      # The start guard is a hook of libvirt. It is installed when the first VM is managed.
      - /etc/libvirt/hooks:/etc/libvirt/hooks
      # Quorate reads the users of unmanaged VMs here, so that they keep access to their storage. This mount does not
      # allow sending signals.
      - /proc:/host/proc:ro
    # The node holds the leases of everything on the host, so it gets CPU priority and is the last to be killed when
    # memory runs out.
    cpu_shares: 10240
    oom_score_adj: -900
    restart: always
    # The node needs time to hand over and leave; otherwise the others wait for a token. Moving its VMs to other hosts
    # takes longer. The node exits by itself within this period.
    stop_grace_period: 28m
    healthcheck:
      test: ["CMD", "node", "/opt/quorate/healthy.mjs"]
      interval: 10s
      timeout: 10s
      start_period: 15s
      retries: 3
    logging:
      driver: json-file
      options: { max-size: 10m, max-file: "3" }
  # Keeps fenced VMs cut off if nftables is flushed while the node is down. The node writes its program.
  gate-monitor:
    image: ${QUORATE_IMAGE:-quorate}
    entrypoint: ["sh", "-c", 'until [ -e "$$0" ]; do sleep 1; done; exec perl "$$0"']
    command: ["/run/quorate/gate-monitor/monitor.pl"]
    network_mode: host
    init: true
    cap_drop: [ALL]
    cap_add: [NET_ADMIN, SYS_NICE]
    volumes:
      - /run/quorate:/run/quorate
    cpu_shares: 10240
    oom_score_adj: -900
    restart: always
    logging:
      driver: json-file
      options: { max-size: 1m }
