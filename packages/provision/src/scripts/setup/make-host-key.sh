# shellcheck shell=sh
: "${node?}"

output=$(quorate keys make --node-id "$node" 2>&1) || fail "$(echo "$output" | tr '\n' ' ')"
