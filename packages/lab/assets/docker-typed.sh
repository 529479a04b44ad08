#!/bin/sh
# Called as docker, ssh or systemctl on a host of docker-host.sh, before the programs of these names: all in which such a
# host differs from one that the page on containers is written for.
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
        # After a crash there is none.
        kill "$pid" 2> /dev/null || true
        while [ -d "/proc/$pid" ]; do sleep 0.05; done
        sh "$(dirname "$(readlink -f "$0")")/docker-host.sh" dockerd
        ;;
      *) echo "not here: systemctl $*" >&2 && exit 1 ;;
    esac
    ;;
esac
