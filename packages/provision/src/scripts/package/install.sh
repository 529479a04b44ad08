# shellcheck shell=sh
: "${log?}"

directory=$(mktemp -d /var/tmp/quorate-XXXXXX) || fail "cannot write below /var/tmp"
trap 'rm -rf "$directory" "$log"' EXIT
cat > "$directory/quorate.deb" || fail "cannot write below /var/tmp"
dpkg-deb --info "$directory/quorate.deb" > /dev/null || fail "the package arrived damaged; the connection may have broken"
install_package "$directory/quorate.deb"
