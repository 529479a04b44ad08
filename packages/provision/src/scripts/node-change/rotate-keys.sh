# shellcheck shell=sh
# The arguments are further options of the command.
output=$(quorate keys rotate --yes --json "$@" 2>&1) || fail "$(echo "$output" | tr '\n' ' ')"
