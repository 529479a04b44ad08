# shellcheck shell=sh
# The interface to the host's package manager. `format` is also the suffix of its files.
#   package state               prints "installed VERSION", another state of dpkg, or nothing
#   package field FILE NAME     prints Version or Features
#   package is_whole FILE
#   package install FILE        also installs an older version
#   package save                writes the installed package to ./before.new
# Each family can have the other's tool, so the one counts that has installed the C library.
if dpkg-query --show libc6 > /dev/null 2>&1; then format=deb
elif rpm --query glibc > /dev/null 2>&1; then format=rpm
else format=
fi

package() {
  verb=$1
  shift
  [ -n "$format" ] && "${format}_$verb" "$@"
}
