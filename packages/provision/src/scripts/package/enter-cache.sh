# shellcheck shell=sh
: "${package_cache?}"

{ mkdir -p "$package_cache" && cd "$package_cache"; } || fail "cannot write below /var/cache"
