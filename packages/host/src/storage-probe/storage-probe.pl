# The helper program that probes storage servers. A socket belongs to the user of the process that creates it, and
# Quorate runs as root, so a separate long-lived process switches to the probe's user before it opens any. It is
# written in Perl because every Debian host has perl-base.
#
# It reads one command per line:
# - `look ID ADDRESS PORT` replies `answers ID`, `refused ID MESSAGE`, `silent ID MESSAGE` or `failed ID MESSAGE`.
# - `drop ID` cancels a probe, without a reply.
#
# Each connection is aborted with an RST, the only packet besides SYN that the gate passes for this user, so the
# storage daemon never sees it. The helper exits when its standard input closes.
use strict;
use warnings;
use Socket qw(AF_INET AF_INET6 SOCK_STREAM SOL_SOCKET SO_ERROR SO_LINGER inet_pton pack_sockaddr_in pack_sockaddr_in6);
use Errno qw(EINPROGRESS EINTR EPERM EACCES EMFILE ENFILE ENOMEM);
use Fcntl qw(F_GETFL F_SETFL O_NONBLOCK);

$0 = "quorate-storage-probe";
$| = 1;
my $user = shift @ARGV;
$( = $user;
$) = "$user $user";
$< = $user;
$> = $user;
my $has_switched_user = $> == $user && $< == $user;
my (%connecting, $input);
$input = "";

sub start_probe {
  my ($id, $address, $port) = @_;
  return print "failed $id Operation not permitted: cannot become user $user\n" if !$has_switched_user;
  my $family = index($address, ":") >= 0 ? AF_INET6 : AF_INET;
  my $bytes = inet_pton($family, $address);
  return print "failed $id no address: $address\n" if !defined $bytes;
  my $socket;
  return print "failed $id socket: $!\n" if !socket($socket, $family, SOCK_STREAM, 0);
  setsockopt($socket, SOL_SOCKET, SO_LINGER, pack("ii", 1, 0));
  fcntl($socket, F_SETFL, fcntl($socket, F_GETFL, 0) | O_NONBLOCK);
  my $peer = $family == AF_INET6 ? pack_sockaddr_in6($port, $bytes) : pack_sockaddr_in($port, $bytes);
  return print "answers $id\n" if connect($socket, $peer);
  return report_error($id, $!) if !$!{EINPROGRESS};
  $connecting{$id} = $socket;
}

sub report_error {
  my ($id, $error) = @_;
  local $! = $error + 0;
  return print "refused $id $!\n" if $!{ECONNREFUSED} || $!{ECONNRESET};
  # These errors arise on this host, so they say nothing about the storage.
  return print "failed $id connect: $!\n" if $!{EPERM} || $!{EACCES} || $!{EMFILE} || $!{ENFILE} || $!{ENOMEM};
  print "silent $id $!\n";
}

for (;;) {
  my ($reading, $writing) = ("", "");
  vec($reading, fileno(STDIN), 1) = 1;
  vec($writing, fileno($_), 1) = 1 for values %connecting;
  my $found = select($reading, $writing, undef, undef);
  next if $found < 0 && $!{EINTR};
  last if $found < 0;
  for my $id (keys %connecting) {
    my $socket = $connecting{$id};
    next if !vec($writing, fileno($socket), 1);
    delete $connecting{$id};
    my $error = unpack("i", getsockopt($socket, SOL_SOCKET, SO_ERROR));
    if ($error == 0) { print "answers $id\n" } else { report_error($id, $error) }
    close($socket);
  }
  next if !vec($reading, fileno(STDIN), 1);
  last if !sysread(STDIN, $input, 65536, length $input);
  while ($input =~ s/^([^\n]*)\n//) {
    my ($verb, $id, @words) = split / /, $1;
    if ($verb eq "look") { start_probe($id, @words) } else { delete $connecting{$id} }
  }
}
