# shellcheck shell=sh
# Every script begins with this file, because ssh provides a short PATH and locales differ.
set -u
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
export PATH LC_ALL
