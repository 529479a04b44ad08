# shellcheck shell=sh
# Writes the files in the arguments (see save_files) to /etc/quorate, and deletes the node's state.
: "${service?}"

# A node that has ever run may have voted, and its votes must never be erased.
for file in membership.state journal.sqlite log; do
  [ ! -e "/var/lib/quorate/$file" ] || fail "this node has been started meanwhile"
done
systemctl --quiet is-active quorate && fail "Quorate runs here meanwhile"

umask 077
{ mkdir -p /etc/quorate && cd /etc/quorate; } || fail "cannot make /etc/quorate"
if [ -e cluster.conf ] && [ ! -e cluster.conf.before-up ]; then cp -p cluster.conf cluster.conf.before-up; fi
save_files "$@"
rm -rf /var/lib/quorate || fail "cannot empty /var/lib/quorate"
[ -z "$service" ] || systemctl --quiet disable "$service" || fail "cannot disable $service"
