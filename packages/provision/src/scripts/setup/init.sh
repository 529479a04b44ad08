# shellcheck shell=sh
: "${node?}"

output=$(quorate init --node-id "$node" 2>&1) || fail "quorate init: $output"
