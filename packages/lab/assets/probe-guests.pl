#!/usr/bin/perl
# Requests each guest's next number over HTTP, with a new connection per request and one request per guest at a time.
# Arguments: INTERVAL_MS TIMEOUT_MS NAME=ADDRESS… A request is abandoned after TIMEOUT_MS without an answer.
# stdout: "answer SENT_MS CAME_MS STATUS NAME BODY" (wall clock) for each answer.
# It exits when its stdin closes.
use strict;
use warnings;
use Errno qw(EINPROGRESS);
use Fcntl qw(F_SETFL O_NONBLOCK);
use FindBin qw($Bin);
use lib $Bin;
use Probe;
use Socket;
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC CLOCK_REALTIME);

my ($interval_ms, $patience_ms, @guests) = @ARGV;
$SIG{PIPE} = 'IGNORE';
my %guest = map { my ($name, $address) = split /=/; ($name => { address => $address }) } @guests;
my $rounds = Probe->every($interval_ms);

while (1) {
  my ($reading, $writing) = ("", "");
  vec($reading, 0, 1) = 1;
  for my $one (grep { $_->{socket} } values %guest) {
    vec($one->{asked} ? $reading : $writing, fileno($one->{socket}), 1) = 1;
  }
  select($reading, $writing, undef, Probe::pause($rounds));
  if (vec($reading, 0, 1)) { sysread(STDIN, my $word, 1) or last }
  for my $name (keys %guest) {
    my $one = $guest{$name};
    next unless $one->{socket};
    my $number = fileno($one->{socket});
    if (!$one->{asked}) { ask($one) if vec($writing, $number, 1) }
    elsif (vec($reading, $number, 1)) { hear($name, $one) }
  }
  if ($rounds->isDue) { begin($_, now()) for values %guest }
}

sub begin {
  my ($one, $now) = @_;
  return if $one->{socket} && $now - $one->{begun} < $patience_ms;
  end($one);
  socket(my $socket, PF_INET, SOCK_STREAM, 0) or die "socket: $!";
  fcntl($socket, F_SETFL, O_NONBLOCK);
  my $address = pack_sockaddr_in(80, inet_aton($one->{address}));
  return unless connect($socket, $address) || $! == EINPROGRESS;
  %$one = (%$one, socket => $socket, begun => $now, sent => wall(), asked => 0, text => "");
}

sub ask {
  my ($one) = @_;
  defined(syswrite($one->{socket}, "GET / HTTP/1.1\r\nHost: guest\r\n\r\n")) ? $one->{asked} = 1 : end($one);
}

sub hear {
  my ($name, $one) = @_;
  my $count = sysread($one->{socket}, $one->{text}, 4096, length $one->{text});
  return if $count;
  # Only a complete response counts. The server closes the connection after the body.
  if (defined $count && $one->{text} =~ m{^HTTP/1\.1 (\d+) .*?\r\n\r\n(\{.*\})\n$}s) {
    printf "answer %.3f %.3f %d %s %s\n", $one->{sent}, wall(), $1, $name, $2;
  }
  end($one);
}

sub end {
  my ($one) = @_;
  close(delete $one->{socket}) if $one->{socket};
}

sub now { clock_gettime(CLOCK_MONOTONIC) * 1000 }
sub wall { clock_gettime(CLOCK_REALTIME) * 1000 }
