# shellcheck shell=sh
: "${failure_mark?}"

# Ends the script with a message for the user.
fail() { printf '%s%s\n' "$failure_mark" "$1" >&2; exit 1; }
