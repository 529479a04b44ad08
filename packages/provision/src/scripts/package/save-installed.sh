# shellcheck shell=sh
{ rm -rf tree && mkdir -p tree/DEBIAN; } || fail "cannot write below /var/cache"
trap 'rm -rf tree before.new listed files directories' EXIT
tree=$PWD/tree
dpkg-query --listfiles quorate > listed || fail "dpkg does not know its files"
while read -r file; do
  if [ -L "$file" ] || [ -f "$file" ]; then printf '.%s\n' "$file"
  elif [ -d "$file" ]; then printf '%s%s\n' "$tree" "$file" >&3
  fi
done < listed > files 3> directories
xargs -d '\n' mkdir -p < directories || fail "cannot write below /var/cache"
# Files are hard-linked where possible, because copying would delay the votes that the node writes to the same disk.
if ln /usr/lib/quorate/node tree/trial 2> /dev/null; then copy_flags=-al; else copy_flags=-a; fi
rm -f tree/trial
(cd / && xargs -d '\n' cp $copy_flags --parents -t "$tree") < files || fail "cannot copy its files below /var/cache"
dpkg-query --status quorate | sed '/^Status:/d; /^Conffiles:/,/^[^ ]/{/^Conffiles:/d; /^ /d}' > tree/DEBIAN/control
for name in preinst postinst prerm postrm md5sums; do
  file=/var/lib/dpkg/info/quorate.$name
  [ ! -e "$file" ] || cp -p "$file" "tree/DEBIAN/$name" || fail "cannot write below /var/cache"
done
output=$(dpkg-deb --root-owner-group -Znone --build tree before.new 2>&1) || fail "$output"
sync before.new
mv -f before.new before.deb
