# shellcheck shell=sh
# The arguments are the cluster's key files (see save_files).
cd /etc/quorate || fail "there is no /etc/quorate"
save_files "$@"
systemctl --quiet is-active quorate || exit 0
output=$(systemctl stop quorate 2>&1) || fail "$output"
