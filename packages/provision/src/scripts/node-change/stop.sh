# shellcheck shell=sh
output=$(systemctl disable --now quorate 2>&1) || fail "$output"
