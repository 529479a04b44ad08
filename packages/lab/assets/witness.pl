#!/usr/bin/perl
# Detects stalls of the computer itself: it sleeps INTERVAL ms in a loop and reports late wake-ups. It opens no socket or
# file and runs outside the lab's namespaces, so nothing that the hosts do can block it. It locks its pages in memory, and
# must be run at the highest real-time priority.
# Usage: witness.pl INTERVAL_MS LEAST_MS
# stdin: ends when stdin does. stdout: for each sleep that was late by LEAST_MS or more a line "FROM_MS TO_MS": when it
# should have ended and when it did, wall clock.
use strict;
use warnings;
use POSIX qw(uname);
use Time::HiRes qw(clock_gettime sleep CLOCK_MONOTONIC CLOCK_REALTIME);

my ($intervalMs, $leastMs) = @ARGV;
my %MLOCKALL = (x86_64 => 151, aarch64 => 230);
my $call = $MLOCKALL{(uname())[4]};
# Lock current and future pages. If that is not permitted, paging may cause a delay, which is also the computer's stall.
syscall($call, 3) if defined $call;
$| = 1;

# The parent process holds the other end of stdin.
my $mask = '';
vec($mask, fileno(STDIN), 1) = 1;
while (1) {
  my $dueMs = clock_gettime(CLOCK_MONOTONIC) * 1000 + $intervalMs;
  my $isEnd = select(my $readable = $mask, undef, undef, $intervalMs / 1000);
  exit 0 if $isEnd > 0;
  my $lateMs = clock_gettime(CLOCK_MONOTONIC) * 1000 - $dueMs;
  next if $lateMs < $leastMs;
  my $nowMs = clock_gettime(CLOCK_REALTIME) * 1000;
  printf "%.3f %.3f\n", $nowMs - $lateMs, $nowMs;
}
