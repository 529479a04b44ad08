# shellcheck shell=sh
: "${version?}" "${changed_meanwhile?}"

trap '' HUP PIPE
{ ran_from_directory && [ "$(directory_version)" = "$version" ]; } || exit "$changed_meanwhile"
cd /etc/systemd/system || fail "there is no /etc/systemd/system"
if [ -e quorate.service.before-package ]; then
  output=$(systemctl stop quorate 2>&1) || fail "$output"
  rm -f /var/lib/quorate/evaluator.json
  for unit in quorate-gates quorate; do
    [ ! -e "$unit.service.before-package" ] || mv -f "$unit.service.before-package" "$unit.service" ||
      fail "cannot write below /etc/systemd/system"
  done
fi
output=$(systemctl daemon-reload && systemctl reenable quorate 2>&1 && systemctl start quorate 2>&1) || fail "$output"
# The force option also removes a package whose installation was interrupted.
output=$(dpkg --remove --force-remove-reinstreq quorate 2>&1) || fail "$output"
ln -sfn /opt/quorate/packages/cli/bin/quorate /usr/local/bin/quorate
for name in corolistener corosync-quorumtool; do ln -sfn quorate "/usr/local/bin/$name"; done
