#!/bin/sh
# debian-tree.sh TARGET SUITE PACKAGE,… "LATER …" SOURCES APT_SETTINGS builds a Debian system with these packages in
# their default configuration. The LATER packages are downloaded but not installed, so that `apt-get install` on the
# test host works offline. Run this in its own mount namespace.
set -eu
target=$1 suite=$2 packages=$3 later=$4 sources=$5 settings=$6
# dpkg syncs every file, which costs nothing on a tmpfs.
mount -t tmpfs -o mode=0755 debian /mnt
tree=/mnt/tree
printf %s "$sources" | mmdebstrap --mode=root --variant=minbase --include="$packages" --skip=cleanup/apt/lists \
  --aptopt='APT::Install-Recommends "false"' ${settings:+"--aptopt=$settings"} "$suite" "$tree" -
# From here on, apt has Debian's default settings.
mv "$tree/etc/apt/apt.conf.d/99mmdebstrap" /mnt/
# shellcheck disable=SC2086 # the list is split into arguments on purpose
[ -z "$later" ] || APT_CONFIG=/dev/null chroot "$tree" apt-get install -y --download-only --reinstall $later

# Clear the identity that each host sets for itself, and let root log in from host to host over ssh.
: > "$tree/etc/hostname"
: > "$tree/etc/machine-id"
rm -f "$tree/etc/resolv.conf"
ssh=$tree/root/.ssh
# shellcheck disable=SC2174 # Only the last directory needs this mode.
mkdir -m 700 -p "$ssh"
ssh-keygen -q -t ed25519 -N '' -C root -f "$ssh/id_ed25519"
cp "$ssh/id_ed25519.pub" "$ssh/authorized_keys"
for key in "$tree"/etc/ssh/ssh_host_*_key.pub; do
  [ ! -e "$key" ] || echo "* $(cat "$key")" >> "$ssh/known_hosts"
done

mkdir -p "$target"
cp -a "$tree/." "$target/"
