# shellcheck shell=sh
systemctl --quiet is-active quorate && fail "Quorate runs there again"
# Without a configuration this unit would fail at every boot.
systemctl --quiet disable quorate-gates 2> /dev/null
rm -rf /etc/libvirt/hooks/qemu.d/quorate /etc/libvirt/hooks/*/.quorate-test /etc/libvirt/hooks/.quorate-denied-*
rm -rf /var/lib/quorate /etc/quorate || fail "cannot remove /var/lib/quorate and /etc/quorate"
