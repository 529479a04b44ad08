# shellcheck shell=sh
tries=0
while [ "$tries" -lt 300 ] && [ ! -e /run/quorate/renewal.json ]; do
  # The supervisor holds this file from its start until the rolling restart has replaced all outdated processes.
  [ -e /run/quorate/renewing ] || [ -n "$(outdated_processes 2> /dev/null)" ] || break
  tries=$((tries + 1))
  sleep 0.2
done
