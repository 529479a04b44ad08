# shellcheck shell=sh
: "${node?}" "${key?}"

output=$(quorate keys accept "$node" "$key" 2>&1) || fail "$(echo "$output" | tr '\n' ' ')"
