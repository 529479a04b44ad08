# shellcheck shell=sh
: "${from?}" "${version?}" "${log?}" "${changed_meanwhile?}"

trap '' HUP PIPE
trap 'rm -f "$log"' EXIT
[ "$(dpkg-deb --field "$from.deb" Version)" = "$version" ] || exit "$changed_meanwhile"
install_package "$PWD/$from.deb"
rm -f next.deb
