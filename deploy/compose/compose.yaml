# One node per host: the same file on every host, with QUORATE_NODE_ID in .env beside it.
# First: quorate init, see README.md here.
services:
  node:
    image: ${QUORATE_IMAGE:-quorate}
    build:
      context: ../..
      dockerfile: deploy/compose/Dockerfile
    # The container ends for each new image: VMs that cannot be moved live run on meanwhile.
    command: ["node", "run", "--node-id", "${QUORATE_NODE_ID:?set it in .env}", "--keep-local-machines"]
    # The cluster address, its gate and the heartbeats belong to the host's own network.
    network_mode: host
    # It signals and recognises processes by their numbers.
    init: true
    cap_drop: [ALL]
    cap_add:
      # Addresses, nftables, ending the sockets of a dead route.
      - NET_ADMIN
      # ARP and NDP are spoken through raw sockets.
      - NET_RAW
      # Ports below 1024 of a managed service; files of other owners; signals to a service that changed its user.
      - NET_BIND_SERVICE
      - DAC_OVERRIDE
      - CHOWN
      - FOWNER
      - KILL
      - SETUID
      - SETGID
    volumes:
      # Keys and configuration; votes, the committed configuration, the journal. They are the host's, whatever image comes next.
      - /etc/quorate:/etc/quorate
      - /var/lib/quorate:/var/lib/quorate
      # What ends with the boot, and only with it: it must outlive the container.
      - /run/quorate:/run/quorate
      # Virtual machines are the host's, and so is the libvirt that runs them: nothing of them ends with the container. Who
      # reaches its socket is root on the host. Where libvirt is not installed, these are empty folders.
      - /run/libvirt:/run/libvirt:ro
      # Each VM's process has a user of its own, and Debian's libvirt lets only its own one through here.
      - /var/lib/libvirt/qemu:/var/lib/libvirt/qemu
      # The state of the VMs' TPMs, which is copied to the other hosts, as their UEFI variables in the directory above are.
      - /var/lib/libvirt/swtpm:/var/lib/libvirt/swtpm
      # VMs that libvirt runs by itself keep their storage: whose they are stands here. Nothing can be signalled through it.
      - /proc:/host/proc:ro
    # On a busy host it is served before others, and goes last when memory runs out: it holds the leases of the rest.
    cpu_shares: 10240
    oom_score_adj: -900
    restart: always
    # Handing over and leaving takes a moment; without it the others wait a token. VMs that move to other hosts first take
    # theirs: the node ends within this time by itself.
    stop_grace_period: 15m
    healthcheck:
      test: ["CMD", "node", "/opt/quorate/healthy.mjs"]
      interval: 10s
      timeout: 10s
      start_period: 15s
      retries: 3
    logging:
      driver: json-file
      options: { max-size: 10m, max-file: "3" }
