# shellcheck shell=sh
# Runs the Perl program `probe` with this script's arguments.
: "${mark?}" "${probe?}"

printf '\n%s\n' "$mark"
printf '%s' "$probe" | perl - "$@"
