# shellcheck shell=sh
# Has the node test again what libvirt's daemon may do, and waits until its status has the result. Only a node that has
# something to test listens.
# shellcheck disable=SC2016 # This is Perl.
timeout 30 perl -MSocket -e '
  socket(my $node, AF_UNIX, SOCK_STREAM, 0) or exit;
  connect($node, pack_sockaddr_un(shift)) and syswrite($node, "\0") and <$node>' \
  /run/quorate/start-guard/tests/socket 2> /dev/null
