#!/bin/sh
# A wrapper for docker, ssh and systemctl on the hosts of docker-host.sh. It hides every difference between such a host and
# the one that deploy/compose/README.md assumes.
set -eu
case ${0##*/} in
  docker)
    compose=/usr/bin/docker-compose
    if [ -e /run/site/compose ]; then
      compose=/run/site/compose
      export DOCKER_BUILDKIT=1
    fi
    case ${1:-} in
      # Debian 12 has Compose as a program of its own.
      compose) shift && exec "$compose" "$@" ;;
      # The builder has no bridge.
      build) shift && exec /usr/bin/docker build --network host "$@" ;;
      *) exec /usr/bin/docker "$@" ;;
    esac
    ;;
  ssh) # ADDRESS COMMAND…
    pid=$(cat "/run/site/${1#root@}.pid")
    shift
    exec nsenter --target "$pid" --mount --uts --net --wdns=/root -- sh -c "$*"
    ;;
  systemctl) # restart|reload docker
    pid=$(cat /run/docker.pid)
    case "$*" in
      "reload docker") kill -HUP "$pid" ;;
      "restart docker")
        # After a crash no daemon is running.
        kill "$pid" 2> /dev/null || true
        while [ -d "/proc/$pid" ]; do sleep 0.05; done
        sh "$(dirname "$(readlink -f "$0")")/docker-host.sh" dockerd
        ;;
      *) echo "not here: systemctl $*" >&2 && exit 1 ;;
    esac
    ;;
esac
