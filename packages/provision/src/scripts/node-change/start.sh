# shellcheck shell=sh
output=$(systemctl enable --now quorate 2>&1) || fail "$output"
