# shellcheck shell=sh
: "${ruleset?}"

output=$(printf '%s' "$ruleset" | nft -f - 2>&1) || fail "nft: $output"
