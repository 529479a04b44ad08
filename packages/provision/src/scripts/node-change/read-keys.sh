# shellcheck shell=sh
# Prints the name, mode and content of each file that the arguments name.
: "${mark?}"

cd /etc/quorate || exit 1
for name in "$@"; do
  printf '\n%s %s %s\n' "$mark" "$name" "$(stat -c %a "$name")" && base64 "$name" || exit 1
done
