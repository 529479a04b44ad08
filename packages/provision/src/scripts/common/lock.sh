# shellcheck shell=sh
# An earlier attempt with a broken connection, or another operator, may still be working on this host.
exec 9> /run/lock/quorate-setup.lock || fail "cannot write below /run/lock"
flock -w 120 9 || fail "another set-up has been at work on this host for two minutes"
