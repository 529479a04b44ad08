#!/bin/sh
# image-bases.sh TARGET PACKAGES SOURCES APT_SETTINGS NODE builds the Dockerfile's two base images, as archives for
# `docker import`. Run this in its own mount namespace.
set -eu
target=$1 packages=$2 sources=$3 settings=$4 node=$5
# dpkg syncs every file, which costs nothing on a tmpfs.
mount -t tmpfs -o mode=0755 bases /mnt
export TMPDIR=/mnt
certificates=/etc/ssl/certs/ca-certificates.crt
# The base already contains the packages and package lists that the Dockerfile would fetch, so builds work offline. Like
# Docker's own Debian image, it omits manuals and the packages that only an installer needs.
printf %s "$sources" | mmdebstrap --mode=root --variant=apt --include="$packages" --skip=cleanup/apt/lists \
  --aptopt='APT::Install-Recommends "false"' --aptopt='Acquire::Languages "none"' \
  --aptopt='Dir::Cache::pkgcache ""' --aptopt='Dir::Cache::srcpkgcache ""' ${settings:+"--aptopt=$settings"} \
  --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr --dpkgopt=force-unsafe-io \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
  --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/lib/python3/dist-packages/botocore/data/*' \
  --customize-hook="[ ! -e $certificates ] || install -D -m 644 $certificates \"\$1$certificates\"" \
  bookworm /mnt/debian.tar -

# The second image adds Node and npm.
mkdir -p /mnt/node/usr/local/bin /mnt/node/usr/local/lib
cp -L "$node" /mnt/node/usr/local/bin/node
npm install --prefix /mnt/node/usr/local/lib --ignore-scripts --no-audit --no-fund npm@11
ln -s ../lib/node_modules/npm/bin/npm-cli.js /mnt/node/usr/local/bin/npm
cp /mnt/debian.tar /mnt/node.tar
# Docker rejects an archive that contains a directory twice.
(cd /mnt/node && find . -not -type d | tar --append --no-recursion -f /mnt/node.tar --files-from -)

mkdir -p "$target"
cp /mnt/debian.tar /mnt/node.tar "$target/"
