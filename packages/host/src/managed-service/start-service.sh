# shellcheck shell=sh
# Writes its own pid file and then execs the command, so the service never runs without a pid file, even if Quorate dies
# in between. The arguments are the pid file, the command and the nice increment.
set -e
read -r boot < /proc/sys/kernel/random/boot_id
read -r stat < /proc/$$/stat
printf "%s\n%s\n" "$boot" "$stat" > "$1.new"
mv -f "$1.new" "$1"
exec nice -n "$3" /bin/sh -c "$2"
