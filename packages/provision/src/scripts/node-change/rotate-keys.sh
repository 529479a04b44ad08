# shellcheck shell=sh
output=$(quorate keys rotate --yes --json 2>&1) || fail "$(echo "$output" | tr '\n' ' ')"
