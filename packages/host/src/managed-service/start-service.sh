# shellcheck shell=sh
# Writes its own pid file and then execs the command, so the service never runs without a pid file, even if Quorate dies
# in between. The arguments are the pid file and the command.
set -e
read -r boot < /proc/sys/kernel/random/boot_id
read -r stat < /proc/$$/stat
printf "%s\n%s\n" "$boot" "$stat" > "$1.new"
mv -f "$1.new" "$1"
# Quorate's raised priority is meant for failovers, so the service must not inherit it. Under real-time scheduling the
# kernel has already reset it. The pattern ends with the command name, after which the niceness is the 17th field.
command=$2
# shellcheck disable=SC2086 # The line is split into its fields.
set -- ${stat##*) }
exec nice -n "$((${17} < 0 ? -(${17}) : 0))" /bin/sh -c "$command"
