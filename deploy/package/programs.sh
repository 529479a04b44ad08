#!/bin/sh
# Copies a node's programs into DIRECTORY: the bundles, the launchers, and the NODE binary that runs them. The Debian
# package and the container image are both built from the result.
# Usage: deploy/package/programs.sh DIRECTORY NODE    (after npm run setup; DIRECTORY must not exist)
set -eu
root=$(dirname "$(readlink -f "$0")")/../..
target=${1:?usage: programs.sh DIRECTORY NODE}
node=${2:?usage: programs.sh DIRECTORY NODE}
if [ -e "$target" ]; then
  echo "programs.sh: $target is there already: remove it, or name another directory." >&2
  exit 1
fi
mkdir -p "$target/deploy/setup" "$target/packages/cli"
cp -L "$node" "$target/node"
cp "$root/VERSION" "$target/"
cp "$root/deploy/setup/launch" "$root/deploy/setup/node-flags.env" "$target/deploy/setup/"
for program in packages/cli $(cd "$root" && echo services/*); do
  mkdir -p "$target/$program/dist"
  cp "$root/$program/package.json" "$target/$program/"
  cp "$root/$program"/dist/*.js "$target/$program/dist/"
done
cp "$root/services/journal/dist/openapi.json" "$target/services/journal/dist/"
mkdir -p "$target/packages/console"
cp -R "$root/packages/console/dist" "$target/packages/console/"
rm "$target"/packages/console/dist/*.map
cp -R "$root/packages/cli/bin" "$target/packages/cli/"
