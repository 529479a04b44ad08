# shellcheck shell=sh
tries=0 signals_end=
while [ "$tries" -lt 300 ] && [ ! -e /run/quorate/renewal.json ]; do
  # The supervisor holds this file from its start until the rolling restart has replaced all outdated processes.
  if [ -e /run/quorate/renewing ]; then signals_end=yes
  elif [ -z "$(outdated_processes 2> /dev/null)" ]; then
    [ -n "$signals_end" ] || sleep 1
    break
  fi
  tries=$((tries + 1))
  sleep 0.2
done
