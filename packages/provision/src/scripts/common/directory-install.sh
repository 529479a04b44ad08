# shellcheck shell=sh
# Before there was a Debian package, Quorate was installed by copying a directory to /opt/quorate.
directory_version() {
  sed -n 's/^ *"version": "\(.*\)".*/\1/p' /opt/quorate/packages/cli/package.json | grep . || cat /opt/quorate/VERSION
}
ran_from_directory() {
  grep -qs '^ExecStart=/opt/quorate/' /etc/systemd/system/quorate.service.before-package /etc/systemd/system/quorate.service
}
