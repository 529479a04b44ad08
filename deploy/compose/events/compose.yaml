# An example subscriber to all events of the cluster. It runs next to the node, on one host or on each.
services:
  events:
    image: ${QUORATE_IMAGE:-quorate}
    entrypoint: ["node", "/events.mjs"]
    # The node's nats-server listens only on loopback.
    network_mode: host
    # Without an init process, the program would ignore Docker's stop signal.
    init: true
    cap_drop: [ALL]
    restart: always
    volumes:
      - ./events.mjs:/events.mjs:ro
      # This directory holds only reader.json. The file itself cannot be mounted, because it is recreated at each boot.
      - /run/quorate/reader:/run/quorate:ro
