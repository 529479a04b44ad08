# The code that precedes each probe. The probes use Perl because perl-base is on every Debian, and they read nothing but
# their arguments. The first argument is always the host's own address.
use strict;
use warnings;
use Socket qw(:all);
use Fcntl qw(F_GETFL F_SETFL O_NONBLOCK);
use POSIX ();

my $is_ipv6 = $ARGV[0] =~ /:/;
my $family = $is_ipv6 ? AF_INET6 : AF_INET;
# This is the number of the system call clock_gettime, because perl-base lacks Time::HiRes.
my $clock = (POSIX::uname())[4] eq "x86_64" ? 228 : 113;

sub now_ms {
  my $time = "\0" x 16;
  syscall($clock, 1, $time);
  my ($seconds, $nanoseconds) = unpack("q q", $time);
  return $seconds * 1000 + $nanoseconds / 1e6;
}

sub socket_address {
  my ($address, $port) = @_;
  my $bytes = inet_pton($family, $address) // die "no address: $address\n";
  return $is_ipv6 ? pack_sockaddr_in6($port, $bytes) : pack_sockaddr_in($port, $bytes);
}

sub address_of {
  my ($from) = @_;
  my (undef, $bytes) = $is_ipv6 ? unpack_sockaddr_in6($from) : unpack_sockaddr_in($from);
  return inet_ntop($family, $bytes);
}

sub set_nonblocking { my ($socket) = @_; fcntl($socket, F_SETFL, fcntl($socket, F_GETFL, 0) | O_NONBLOCK); return $socket }
