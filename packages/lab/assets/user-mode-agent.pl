# Runs scripts for src/user-mode/user-mode-host.ts, several at a time over one console. Each line is "JOB VERB HEX".
# It reads the verbs run, input and end (of the input), and writes ready, taken (a count of bytes), stdout, stderr and exit.
use strict;
use warnings;

my (%input, %streams, %pid, %open);
my $received = "";
$SIG{PIPE} = sub { };
$| = 1;

sub answer { print "$_[0] $_[1] ", unpack("H*", $_[2]), "\n" }

sub start {
  my ($job, $script) = @_;
  pipe my $stdin, $input{$job};
  pipe my $from_stdout, my $stdout;
  pipe my $from_stderr, my $stderr;
  $pid{$job} = fork // die "fork: $!\n";
  if ($pid{$job} == 0) {
    open STDIN, "<&", $stdin or die;
    open STDOUT, ">&", $stdout or die;
    open STDERR, ">&", $stderr or die;
    exec "sh", "-c", $script or die;
  }
  $streams{ fileno $from_stdout } = [$job, "stdout", $from_stdout];
  $streams{ fileno $from_stderr } = [$job, "stderr", $from_stderr];
  $open{$job} = 2;
}

sub take_orders {
  answer(0, "taken", sysread STDIN, $received, 65536, length $received);
  while ($received =~ s/^(\d+) (\w+) (\w*)\n//) {
    my ($job, $verb, $text) = ($1, $2, pack "H*", $3);
    if ($verb eq "run") { start($job, $text) }
    elsif ($verb eq "end") { delete $input{$job} }
    elsif ($input{$job}) { syswrite $input{$job}, $text }
  }
}

sub pass_on {
  my ($number) = @_;
  my ($job, $name, $stream) = @{ $streams{$number} };
  my $text;
  return answer($job, $name, $text) if sysread $stream, $text, 65536;
  delete $streams{$number};
  return if --$open{$job};
  waitpid $pid{$job}, 0;
  answer($job, "exit", $? & 127 ? 128 + ($? & 127) : $? >> 8);
  delete $_->{$job} for \%input, \%pid, \%open;
}

answer(0, "ready", "");
while (1) {
  my $ready = "";
  vec($ready, $_, 1) = 1 for 0, keys %streams;
  next if select($ready, undef, undef, undef) < 1;
  pass_on($_) for grep { vec $ready, $_, 1 } keys %streams;
  take_orders() if vec $ready, 0, 1;
}
