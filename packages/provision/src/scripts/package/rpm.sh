# shellcheck shell=sh
# Implements package.sh with rpm and dnf.
rpm_state() { rpm --query --queryformat 'installed %{VERSION}\n' quorate | grep '^installed ' | head -n 1; }
rpm_is_whole() { rpm --checksig --nosignature "$1" > /dev/null; }

rpm_field() {
  [ -e "$1" ] || return 1
  case $2 in
    Version) rpm --query --package --queryformat '%{VERSION}' "$1" ;;
    Features) rpm --query --package --provides "$1" | sed -n 's/^quorate(feature-\(.*\))$/\1/p' ;;
  esac
}

# The repositories are read only if a dependency is missing.
rpm_install() {
  dnf --assumeyes --disablerepo='*' install "$1" > /dev/null 2>&1 || output=$(dnf --assumeyes install "$1" 2>&1) ||
    fail "dnf could not install it and what it depends on (does this host reach its repositories?): $(
      echo "$output" | grep -m 1 -E 'nothing provides|^Error: .')"
}

# rpm cannot rebuild a package, so the package keeps a copy of itself when it is installed.
rpm_save() {
  [ "installed $(rpm_field installed.rpm Version)" = "$(rpm_state)" ] ||
    fail "it has no copy of the installed package for a way back. Copy that RPM to $PWD/installed.rpm"
  ln -f installed.rpm before.new || fail "cannot write below /var/cache"
}
