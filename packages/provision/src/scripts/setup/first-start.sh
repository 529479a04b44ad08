# shellcheck shell=sh
: "${keys?}"

cd /etc/quorate || fail "/etc/quorate is gone"
[ "$(keys_digest)" = "$keys" ] ||
  fail "somebody else has changed the keys of this host meanwhile"
output=$(systemctl daemon-reload 2>&1) || fail "$output"
if grep -Eq '^[[:space:]]*machines[[:space:]:]*[{]' cluster.conf; then
  output=$(systemctl enable quorate-gates 2>&1) || fail "$output"
fi
output=$(systemctl enable --now quorate 2>&1) || fail "$output"
