# shellcheck shell=sh
# Kills the processes of a VM's user, and returns when nothing that they wrote to these devices is left in the page cache.
# Usage: stop USER [DEVICE]...
set -eu
user=$1
shift
[ "$user" -gt 65535 ]

# A process has closed its files once all its threads are zombies.
is_running() {
  find /proc -mindepth 1 -maxdepth 1 -name '[0-9]*' -printf '%p/status\n' 2>/dev/null |
    xargs grep -ls "^Uid:[[:space:]]${user}[[:space:]]" | while read -r status; do
    grep -hs '^State:[[:space:]][^ZX]' "${status%status}"task/*/status || true
  done | grep -q .
}

# This reaches all processes of that user at once, and no other.
setpriv --reuid "$user" --inh-caps -all sh -c 'kill -KILL -1 2>/dev/null || true'
while is_running; do sleep 0.05; done
for device; do
  # A write that the storage refuses is dropped.
  [ ! -b "$device" ] || blockdev --flushbufs "$device" || true
done
