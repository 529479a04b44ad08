# Exchanges datagrams and TCP connections between a joining host, which listens, and the running nodes, which do not.
# It prints `peer ADDRESS HEARD HEARD_FULL_SIZE CONNECTS` for each peer.
my ($own_address, $listens, $mtu, $udp_port, $tcp_port, $linger_ms, $max_ms, @peers) = @ARGV;
socket(my $datagrams, $family, SOCK_DGRAM, 0) or die "socket: $!\n";
bind($datagrams, socket_address($own_address, $listens ? $udp_port : 0)) or die "udp port $udp_port: $!\n";
setsockopt($datagrams, 0, 10, pack("i", 3)) unless $is_ipv6;
set_nonblocking($datagrams);
my $listener;
if ($listens) {
  socket($listener, $family, SOCK_STREAM, 0) or die "socket: $!\n";
  setsockopt($listener, SOL_SOCKET, SO_REUSEADDR, 1);
  bind($listener, socket_address($own_address, $tcp_port)) && listen($listener, 64) or die "tcp port $tcp_port: $!\n";
  set_nonblocking($listener);
}
my $full = "x" x ($mtu - ($is_ipv6 ? 48 : 28));
my %peer = map { $_ => { heard => 0, full => 0, accepted => 0, connects => 0, attempt => undef } } @peers;
my ($started_at, $tick, $complete_at, @accepted) = (now_ms(), now_ms(), undef);

while (1) {
  my $now = now_ms();
  if ($now >= $tick) {
    $tick = $now + 200;
    for my $address (@peers) {
      my $peer = $peer{$address};
      send($datagrams, "hello", 0, socket_address($address, $udp_port));
      send($datagrams, $full, 0, socket_address($address, $udp_port)) unless $listens;
      $peer->{connects} = 1 if $peer->{attempt} && defined getpeername($peer->{attempt});
      next if $peer->{connects} || $peer->{attempt} && $now - $peer->{at} < 600;
      socket(my $socket, $family, SOCK_STREAM, 0) or next;
      set_nonblocking($socket);
      bind($socket, socket_address($own_address, 0));
      connect($socket, socket_address($address, $tcp_port));
      @$peer{"attempt", "at"} = ($socket, $now);
    }
  }
  my $is_complete = !grep { !$_->{connects} || $listens && !($_->{full} && $_->{accepted}) } values %peer;
  $complete_at //= $now if $is_complete;
  last if $now - $started_at > $max_ms || $is_complete && $now - $complete_at > $linger_ms;

  my $ready = "";
  vec($ready, fileno($_), 1) = 1 for grep { defined } ($datagrams, $listener);
  select($ready, undef, undef, 0.05);
  while (defined(my $from = recv($datagrams, my $text, 65536, 0))) {
    my $peer = $peer{address_of($from)} or next;
    $peer->{heard} = 1;
    $peer->{full} = 1 if length($text) == length($full);
  }
  while ($listener && (my $from = accept(my $connection, $listener))) {
    push @accepted, $connection;
    $peer{address_of($from)}{accepted} = 1 if $peer{address_of($from)};
  }
}
printf "peer %s %d %d %d\n", $_, $peer{$_}{heard}, $peer{$_}{full}, $peer{$_}{connects} for @peers;
