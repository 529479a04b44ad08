# shellcheck shell=sh
# Runs a command as a VM's user, with each source bound over its target. It needs a mount namespace of its own.
# Usage: enter USER MARKER [SOURCE TARGET]... -- COMMAND...
set -eu
user=$1 marker=$2
shift 2
while [ "$1" != -- ]; do
  if [ -d "$1" ]; then
    mount --internal-only --no-mtab --no-canonicalize -o bind,X-mount.mkdir "$1" "$2"
  elif [ -e "$2" ]; then
    mount --internal-only --no-mtab -o bind "$1" "$2"
  fi
  shift 2
done
shift
# The working directory may be on a mount that is covered now.
cd "$PWD"
# The hold ends by removing the marker and then killing the user's processes, so the marker is checked as that user.
# shellcheck disable=SC2016
exec setpriv --reuid "$user" --regid "$user" --clear-groups --inh-caps +dac_override --ambient-caps +dac_override \
  sh -c '[ -e "$1" ] || kill -KILL $$; shift; exec "$@"' quorate "$marker" "$@"
