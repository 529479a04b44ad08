# shellcheck shell=sh
# Runs the Perl program `probe` with this script's arguments, and prints the node's counters of dropped datagrams from
# before and after it.
: "${mark?}" "${probe?}"

dropped() { quorate status --json | tr -d ' \n' | grep -o '"refused":{[^}]*}'; }
before=$(dropped)
printf '\n%s\n' "$mark"
printf '%s' "$probe" | perl - "$@"
echo "before $before"
echo "after $(dropped)"
