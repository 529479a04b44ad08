# shellcheck shell=sh
# The node gets a running configuration but no stored votes, so it starts amnesic.
{
  mkdir -p /var/lib/quorate/config && cd /var/lib/quorate/config && cp /etc/quorate/cluster.conf .running.new &&
    sync .running.new && mv -f .running.new running.conf
} || fail "cannot write below /var/lib/quorate"
