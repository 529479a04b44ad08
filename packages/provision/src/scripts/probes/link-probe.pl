# Exchanges datagrams and TCP connections with peers that run the same probe. It prints `late MS`, and
# `peer ADDRESS HEARD HEARD_FULL_SIZE CONNECTS WORST_MS` for each peer.
my ($own_address, $mtu, $udp_port, $tcp_port, $min_ms, $linger_ms, $max_ms, @peers) = @ARGV;

socket(my $datagrams, $family, SOCK_DGRAM, 0) or die "socket: $!\n";
# A running node may have the ports already. It accepts the connections, but what it hears cannot be told from here.
my $hears = bind($datagrams, socket_address($own_address, $udp_port));
$hears or $! == POSIX::EADDRINUSE && bind($datagrams, socket_address($own_address, 0)) or die "udp port $udp_port: $!\n";
# Fragmentation is off, so that a datagram that exceeds the path's MTU is lost, as it would be later.
setsockopt($datagrams, 0, 10, pack("i", 3)) unless $is_ipv6;
socket(my $listener, $family, SOCK_STREAM, 0) or die "socket: $!\n";
setsockopt($listener, SOL_SOCKET, SO_REUSEADDR, 1);
my $listens = bind($listener, socket_address($own_address, $tcp_port)) && listen($listener, 64);
$listens or $! == POSIX::EADDRINUSE or die "tcp port $tcp_port: $!\n";
set_nonblocking($datagrams);
set_nonblocking($listener);

my $full = "x" x (($mtu < 9000 ? $mtu : 9000) - ($is_ipv6 ? 48 : 28) - 64);
my $assumed = $hears ? 0 : 1;
my %peer = map { $_ => { heard => $assumed, full => $assumed, tcp => 0, answers => $assumed, worst => 0 } } @peers;
my %attempts;
my (@accepted, $complete_at);
my ($started_at, $tick, $late, $count) = (now_ms(), now_ms(), 0, 0);

while (1) {
  my $now = now_ms();
  if ($now >= $tick) {
    $late = $now - $tick if $count > 0 && $now - $tick > $late;
    $tick = $now + 10;
    $count += 1;
    for my $address (@peers) {
      send($datagrams, sprintf("ask %.3f %s", $now, $count % 10 ? "" : $full), 0, socket_address($address, $udp_port));
      my $peer = $peer{$address};
      next if $peer->{tcp};
      my $attempt = $attempts{$address};
      if ($attempt && defined getpeername($attempt->{socket})) { $peer->{tcp} = 1; close($attempt->{socket}); next }
      next if $attempt && $now - $attempt->{at} < 300;
      socket(my $socket, $family, SOCK_STREAM, 0) or next;
      set_nonblocking($socket);
      bind($socket, socket_address($own_address, 0));
      connect($socket, socket_address($address, $tcp_port));
      $attempts{$address} = { socket => $socket, at => $now };
    }
  }
  my $is_complete = !grep { !$_->{heard} || !$_->{full} || !$_->{tcp} || !$_->{answers} } values %peer;
  $complete_at //= $now if $is_complete;
  last if $now - $started_at > $max_ms;
  last if $is_complete && $now - $started_at > $min_ms && $now - $complete_at > $linger_ms;

  my $ready = "";
  vec($ready, fileno($_), 1) = 1 for ($datagrams, $listens ? $listener : ());
  my $wait = ($tick - now_ms()) / 1000;
  select($ready, undef, undef, $wait > 0 ? $wait : 0);
  while (defined(my $from = recv($datagrams, my $text, 65536, 0))) {
    my $address = address_of($from);
    my $peer = $peer{$address} or next;
    my ($kind, $sent) = split / /, $text;
    if ($kind eq "ask") {
      $peer->{heard} += 1;
      $peer->{full} = 1 if length($text) > length($full);
      send($datagrams, "answer $sent", 0, $from);
    } elsif ($kind eq "answer") {
      $peer->{answers} += 1;
      my $elapsed = now_ms() - $sent;
      $peer->{worst} = $elapsed if $elapsed > $peer->{worst};
    }
  }
  while ($listens && accept(my $connection, $listener)) { push @accepted, $connection }
}

printf "late %.1f\n", $late;
for my $address (@peers) {
  my $peer = $peer{$address};
  printf "peer %s %d %d %d %.1f\n", $address, $peer->{heard}, $peer->{full}, $peer->{tcp}, $peer->{worst};
}
