# shellcheck shell=sh
# Starts a rolling restart, and waits until the nats-server listens on all addresses and the other processes are replaced.
: "${port?}"

listens_everywhere() { ss -Hltn "sport = :$port" | grep -Eq " (\*|0\.0\.0\.0|\[::\]):$port "; }

output=$(systemctl restart quorate 2>&1) || fail "$output"
tries=0
until listens_everywhere && [ ! -e /run/quorate/renewing ]; do
  tries=$((tries + 1))
  [ "$tries" -lt 600 ] || fail "the rolling restart has not ended after 5 minutes, and quorate log says why"
  sleep 0.5
done
[ ! -e /run/quorate/renewal.json ] || fail "the rolling restart has stopped early, and quorate status says why"
