# Code shared by the probes: a periodic timer that reports its own lateness, and the Internet checksum.
# stdout: "tick NOW_MS LATE_MS" ten times a second, with the wall clock and the worst lateness since the last tick.
package Probe;
use strict;
use warnings;
use Exporter qw(import);
use List::Util qw(min);
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC CLOCK_REALTIME);

our @EXPORT_OK = qw(checksum);
my ($worst, $nextLine) = (0, 0);
$| = 1;

sub every {
  my ($class, $intervalMs) = @_;
  return bless { interval => $intervalMs / 1000, next => clock_gettime(CLOCK_MONOTONIC) }, $class;
}

# Returns true if a round is due.
sub isDue {
  my ($self) = @_;
  my $now = clock_gettime(CLOCK_MONOTONIC);
  my $late = $now - $self->{next};
  return 0 if $late < 0;
  $worst = $late if $late > $worst;
  if ($now >= $nextLine) {
    printf "tick %.3f %.3f\n", clock_gettime(CLOCK_REALTIME) * 1000, $worst * 1000;
    ($worst, $nextLine) = (0, $now + 0.1);
  }
  $self->{next} += $self->{interval};
  $self->{next} = $now if $self->{next} < $now;    # late: do not catch up in a burst
  return 1;
}

# Returns the seconds until the next round of any of these timers.
sub pause {
  my $wait = min(map { $_->{next} } @_) - clock_gettime(CLOCK_MONOTONIC);
  return $wait > 0 ? $wait : 0;
}

sub checksum {
  my $sum = unpack('%32n*', length($_[0]) % 2 ? "$_[0]\0" : $_[0]);
  $sum = ($sum & 0xffff) + ($sum >> 16) while $sum >> 16;
  return ~$sum & 0xffff;
}

1;
