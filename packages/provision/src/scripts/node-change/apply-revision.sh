# shellcheck shell=sh
# Applies `revision`, which is in base64, as long as the running revision has the digest `base`.
: "${base?}" "${file?}" "${revision?}" "${changed_meanwhile?}"

directory=$(mktemp -d) || fail "cannot write below /tmp"
trap 'rm -rf "$directory"' EXIT
cd "$directory" && printf '%s\n' "$revision" | base64 -d > "$file"
tries=0
while :; do
  running=$(sha256sum /var/lib/quorate/config/running.conf | cut -c1-64)
  [ "$running" = "$base" ] || exit "$changed_meanwhile"
  output=$(quorate config apply "$file" 2>&1) && exit 0
  tries=$((tries + 1))
  [ "$tries" -lt 40 ] || fail "$(echo "$output" | tr '\n' ' ')"
  sleep 0.3
done
