# shellcheck shell=sh
# An earlier attempt with a broken connection, or another operator, may still be working on this host.
# Anyone who can open the file can hold the lock.
(umask 077 && : >> /run/quorate-setup.lock) || fail "cannot write below /run"
exec 9> /run/quorate-setup.lock
flock -w 120 9 || fail "another set-up has been at work on this host for two minutes"
