# Opens TCP connections to each peer. It prints `late MS`, and `peer ADDRESS CONNECTS WORST_MS` for each peer.
my ($own_address, $port, $min_ms, $max_ms, $interval_ms, @peers) = @ARGV;
my %peer = map { $_ => { connects => 0, worst => 0, next => 0, attempt => undef } } @peers;
my ($started_at, $tick, $late) = (now_ms(), now_ms() + 10, 0);

while (1) {
  my $now = now_ms();
  if ($now >= $tick) {
    $late = $now - $tick if $now - $tick > $late;
    $tick = $now + 10;
  }
  my $ready = "";
  for my $address (@peers) {
    my $peer = $peer{$address};
    if (my $attempt = $peer->{attempt}) {
      if (defined getpeername($attempt->{socket})) {
        my $elapsed = now_ms() - $attempt->{at};
        $peer->{worst} = $elapsed if $elapsed > $peer->{worst};
        $peer->{connects} = 1;
        $peer->{attempt} = undef;
      } elsif (unpack("i", getsockopt($attempt->{socket}, SOL_SOCKET, SO_ERROR))) {
        $peer->{attempt} = undef;
      } else {
        vec($ready, fileno($attempt->{socket}), 1) = 1;
      }
    } elsif ($now >= $peer->{next}) {
      $peer->{next} = $now + $interval_ms;
      socket(my $socket, $family, SOCK_STREAM, 0) or next;
      set_nonblocking($socket);
      bind($socket, socket_address($own_address, 0));
      connect($socket, socket_address($address, $port));
      $peer->{attempt} = { socket => $socket, at => $now };
      vec($ready, fileno($socket), 1) = 1;
    }
  }
  my $is_complete = !grep { !$_->{connects} } values %peer;
  last if $now - $started_at > ($is_complete ? $min_ms : $max_ms);
  my $wait = ($tick - now_ms()) / 1000;
  select(undef, $ready, undef, $wait > 0 ? $wait : 0);
}

printf "late %.1f\n", $late;
printf "peer %s %d %.1f\n", $_, $peer{$_}{connects}, $peer{$_}{worst} for @peers;
