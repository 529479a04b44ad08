# shellcheck shell=sh
# Lists, one per line, the node's processes that run a binary other than the installed one.
outdated_processes() {
  [ -e /usr/lib/quorate/node ] || return 0
  for name in supervisor membership quorum-evaluator failover-actuator config-distributor journal; do
    { read -r pid _ < "/run/quorate/pids/$name.pid" && [ -d "/proc/$pid" ]; } || continue
    # shellcheck disable=SC3013 # Both dash and bash have -ef.
    [ "/proc/$pid/exe" -ef /usr/lib/quorate/node ] || echo "$name"
  done
}
