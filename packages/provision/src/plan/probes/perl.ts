/**
 * The code that the Perl probes share. They use Perl because perl-base is on every Debian, and read nothing but their
 * arguments.
 */

/** The preamble of a probe. The script's first argument must be the host's own address. */
export const PERL_START = String.raw`
use strict;
use warnings;
use Socket qw(:all);
use Fcntl qw(F_GETFL F_SETFL O_NONBLOCK);
use POSIX ();

my $is_six = $ARGV[0] =~ /:/;
my $family = $is_six ? AF_INET6 : AF_INET;
my $clock = (POSIX::uname())[4] eq "x86_64" ? 228 : 113;

sub now_ms {
  my $time = "\0" x 16;
  syscall($clock, 1, $time);
  my ($seconds, $nanoseconds) = unpack("q q", $time);
  return $seconds * 1000 + $nanoseconds / 1e6;
}

sub place {
  my ($address, $port) = @_;
  my $bytes = inet_pton($family, $address) // die "no address: $address\n";
  return $is_six ? pack_sockaddr_in6($port, $bytes) : pack_sockaddr_in($port, $bytes);
}

sub host_of {
  my ($from) = @_;
  my (undef, $bytes) = $is_six ? unpack_sockaddr_in6($from) : unpack_sockaddr_in($from);
  return inet_ntop($family, $bytes);
}

sub unblocked { my ($socket) = @_; fcntl($socket, F_SETFL, fcntl($socket, F_GETFL, 0) | O_NONBLOCK); return $socket }
`;
