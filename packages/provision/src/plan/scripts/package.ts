/** The scripts that install Quorate's Debian package with the host's own apt, and save the previous package there. */
import { CHANGED_MEANWHILE } from "./node-change.ts";
import {
  DIRECTORY_INSTALL_FUNCTIONS,
  PACKAGE_CACHE_DIR,
  OLD_PROGRAMS,
  SHELL_START,
  shellVariables,
} from "./shell.ts";
import { FAILURE_MARK, LOCK } from "./steps.ts";

/** The supervisor holds this file from its start until the rolling restart has replaced all outdated processes. */
const ROLLING_RESTART_MARK = "/run/quorate/renewing";

/**
 * Defines `install_package`. It first finishes any interrupted dpkg run, and runs `apt update` if the installation
 * fails.
 */
const APT = `
export DEBIAN_FRONTEND=noninteractive
log=$(mktemp) || fail "cannot write below /tmp"
apt() { apt-get -y -q -o DPkg::Lock::Timeout=120 "$@" > "$log" 2>&1; }
# What the installed version needs is there. Apt would read the lists of all of Debian to find that out, and dpkg does not
# wait for others who install something.
needs_the_same() {
  now=$(dpkg-query --show --showformat '\${db:Status-Status} \${Depends}' quorate 2> /dev/null)
  [ "$now" = "installed $(dpkg-deb --field "$1" Depends)" ]
}
install_package() {
  dpkg --configure -a > /dev/null 2>&1
  if needs_the_same "$1" && dpkg --install "$1" > "$log" 2>&1; then return; fi
  apt install --allow-downgrades "$1" || { apt update && apt install --allow-downgrades "$1"; } ||
    fail "apt could not install it and what it depends on (does this host reach its Debian mirror?): $(
      grep -m 1 -E '^(E:| [a-z]+ : )' "$log")"
}
`;

/** Installs the package that it reads from standard input. */
export const INSTALL_SCRIPT = `${SHELL_START}
fail() { printf '${FAILURE_MARK}%s\\n' "$1" >&2; exit 1; }
${APT}
folder=$(mktemp -d /var/tmp/quorate-XXXXXX) || fail "cannot write below /var/tmp"
trap 'rm -rf "$folder" "$log"' EXIT
cat > "$folder/quorate.deb" || fail "cannot write below /var/tmp"
dpkg-deb --info "$folder/quorate.deb" > /dev/null || fail "the package arrived damaged; the connection may have broken"
install_package "$folder/quorate.deb"
`;

const DIRECTORY = `mkdir -p ${PACKAGE_CACHE_DIR} && cd ${PACKAGE_CACHE_DIR} || fail "cannot write below /var/cache"
`;

/** Reads the package from standard input and stores it on the host without installing it. */
export const UPLOAD_PACKAGE_SCRIPT = `${SHELL_START}${LOCK}${DIRECTORY}
cat > next.new || fail "cannot write below /var/cache"
dpkg-deb --info next.new > /dev/null || fail "the package arrived damaged; the connection may have broken"
# Or a power cut leaves its name and half of it.
sync next.new
mv -f next.new next.deb
`;

/**
 * Rebuilds a package from the installed files, so that a rollback does not need the original one. Missing files are
 * skipped, because documentation may have been excluded at installation.
 */
export const SAVE_PACKAGE_SCRIPT = `${SHELL_START}${LOCK}${DIRECTORY}
rm -rf tree && mkdir -p tree/DEBIAN || fail "cannot write below /var/cache"
trap 'rm -rf tree before.new listed files folders' EXIT
tree=$PWD/tree
dpkg-query --listfiles quorate > listed || fail "dpkg does not know its files"
while read -r file; do
  if [ -L "$file" ] || [ -f "$file" ]; then printf '.%s\\n' "$file"
  elif [ -d "$file" ]; then printf '%s%s\\n' "$tree" "$file" >&3
  fi
done < listed > files 3> folders
xargs -d '\\n' mkdir -p < folders || fail "cannot write below /var/cache"
# Linked where that can be: the disk has votes to write meanwhile.
if ln /usr/lib/quorate/node tree/trial 2> /dev/null; then how=-al; else how=-a; fi
rm -f tree/trial
(cd / && xargs -d '\\n' cp $how --parents -t "$tree") < files || fail "cannot copy its files below /var/cache"
dpkg-query --status quorate | sed '/^Status:/d; /^Conffiles:/,/^[^ ]/{/^Conffiles:/d; /^ /d}' > tree/DEBIAN/control
for name in preinst postinst prerm postrm md5sums; do
  file=/var/lib/dpkg/info/quorate.$name
  [ ! -e "$file" ] || cp -p "$file" "tree/DEBIAN/$name" || fail "cannot write below /var/cache"
done
said=$(dpkg-deb --root-owner-group -Znone --build tree before.new 2>&1) || fail "$said"
sync before.new
mv -f before.new before.deb
`;

/** Installs a stored package. The script survives a broken connection, and a repeated command waits for its lock. */
export function installStoredScript(from: "before" | "next", version: string): string {
  return `${SHELL_START}${LOCK}${DIRECTORY}${shellVariables({ from, version })}${APT}
trap '' HUP PIPE
trap 'rm -f "$log"' EXIT
[ "$(dpkg-deb --field "$from.deb" Version)" = "$version" ] || exit ${CHANGED_MEANWHILE}
install_package "$PWD/$from.deb"
rm -f next.deb
`;
}

/**
 * Rolls back to the directory installation that preceded the package. That version treats a restart as a stop and
 * cannot read the newer version's votes, so the node is stopped cleanly and only votes again once the others readmit
 * it. The package is removed last, because its absence marks the host as done.
 */
export function toDirectoryScript(version: string): string {
  return `${SHELL_START}${LOCK}${shellVariables({ version })}${DIRECTORY_INSTALL_FUNCTIONS}
trap '' HUP PIPE
{ ran_from_folder && [ "$(folder_version)" = "$version" ]; } || exit ${CHANGED_MEANWHILE}
cd /etc/systemd/system || fail "there is no /etc/systemd/system"
if [ -e quorate.service.before-package ]; then
  said=$(systemctl stop quorate 2>&1) || fail "$said"
  rm -f /var/lib/quorate/evaluator.json
  for unit in quorate-gates quorate; do
    [ ! -e "$unit.service.before-package" ] || mv -f "$unit.service.before-package" "$unit.service" ||
      fail "cannot write below /etc/systemd/system"
  done
fi
said=$(systemctl daemon-reload && systemctl reenable quorate 2>&1 && systemctl start quorate 2>&1) || fail "$said"
# Also one whose installation was cut short.
said=$(dpkg --remove --force-remove-reinstreq quorate 2>&1) || fail "$said"
ln -sfn /opt/quorate/packages/cli/bin/quorate /usr/local/bin/quorate
for name in corolistener corosync-quorumtool; do ln -sfn quorate "/usr/local/bin/$name"; done
`;
}

/**
 * Waits on the host until the rolling restart has finished or failed, for at most a minute. A version that does not
 * signal the end gets one extra second, because it has only just started its last process.
 */
export const AWAIT_ROLLING_RESTART_SCRIPT = `${SHELL_START}${OLD_PROGRAMS}
tries=0 says=
while [ "$tries" -lt 300 ] && [ ! -e /run/quorate/renewal.json ]; do
  if [ -e ${ROLLING_RESTART_MARK} ]; then says=yes
  elif [ -z "$(old_programs 2> /dev/null)" ]; then
    [ -n "$says" ] || sleep 1
    break
  fi
  tries=$((tries + 1))
  sleep 0.2
done
`;
