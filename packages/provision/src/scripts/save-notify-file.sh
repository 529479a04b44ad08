# shellcheck shell=sh
# Saves notify.conf, unless it is there with this content and only root has access. The arguments are for save_files.
cd /etc/quorate || fail "there is no /etc/quorate"
if [ "$(stat -c '%u %a' "$1" 2> /dev/null)" != "0 600" ] || ! printf '%s\n' "$3" | base64 -d | cmp -s - "$1"; then
  save_files "$@"
  echo notify-file-changed
fi
