# shellcheck shell=sh
# The arguments are the recovered cluster's configuration file (see save_files).
: "${node?}"

systemctl --quiet is-active quorate && fail "Quorate runs there again"
cd /etc/quorate || fail "there is no /etc/quorate"
save_files "$@"
output=$(quorate init --force --node-id "$node" 2>&1) || fail "quorate init: $output"
