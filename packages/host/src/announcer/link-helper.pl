# The helper program that sends and receives ARP and NDP, because Node has no raw sockets. It is written in Perl
# because every Debian host has perl-base (arping has no NDP, and ndsend is not packaged). It stays running, so an
# announcement takes 0.1 ms instead of a process start.
#
# It reads one command per line and replies `ok ID`, `held ID` (a gate dropped the frame) or `failed ID MESSAGE`:
# - `announce ID DEVICE ADDRESS` sends gratuitous ARP (request and reply), or an unsolicited neighbour advertisement.
# - `ask ID DEVICE ADDRESS MS` sends an ARP probe or a neighbour solicitation, and replies after listening for MS.
# - `watch ID [DEVICE,ADDRESS ...]` replaces the list of watched addresses.
#
# It also prints `claim DEVICE ADDRESS MAC` when another host claims a watched address, and `lost DEVICE` when it can
# no longer watch a device. A socket filter drops all other frames, so the helper sleeps until a claim arrives. It
# exits when its standard input closes. Neighbour advertisements use an ICMPv6 socket, so they pass through the gate's
# ip6 table.
use strict;
use warnings;
use Socket qw(AF_INET AF_INET6 SOCK_DGRAM SOCK_RAW SOL_SOCKET inet_pton pack_sockaddr_in6);
use Errno qw(EPERM ENOBUFS EAGAIN EINTR);
use Fcntl qw(F_GETFL F_SETFL O_NONBLOCK);

$0 = "quorate-announcer";
$| = 1;
my ($ETH_ARP, $ETH_IPV6, $AF_PACKET, $ICMPV6) = (0x0806, 0x86dd, 17, 58);
my %watching;
my %probe_timeouts;
my $sender;
my ($claim_second, $claims) = (0, 0);
my %own_macs;

sub index_and_mac {
  my ($name) = @_;
  socket(my $socket, AF_INET, SOCK_DGRAM, 0) or die "socket: $!\n";
  my $request = pack("a16 x24", $name);
  ioctl($socket, 0x8933, $request) or die "Cannot find device \"$name\"\n";
  my $index = unpack("x16 i", $request);
  $request = pack("a16 x24", $name);
  ioctl($socket, 0x8927, $request) or die "Cannot find device \"$name\"\n";
  return ($index, substr($request, 18, 6));
}

sub link_address {
  my ($protocol, $index, $mac) = @_;
  return pack("S n i S C C a8", $AF_PACKET, $protocol, $index, 0, 0, 6, $mac);
}

sub is_ipv6 { return index($_[0], ":") >= 0 }

sub bytes_of {
  my ($address) = @_;
  return inet_pton(is_ipv6($address) ? AF_INET6 : AF_INET, $address) // die "no address: $address\n";
}

sub was_dropped { return $!{EPERM} || $!{ENOBUFS} }

sub send_frame {
  my ($protocol, $index, $to, $frame) = @_;
  # The socket stays open, because closing a packet socket waits about 10 ms for the kernel's readers.
  if (!$sender) {
    socket($sender, $AF_PACKET, SOCK_RAW, 0) or die "packet socket: $!\n";
  }
  return "ok" if defined send($sender, $frame, 0, link_address($protocol, $index, $to));
  return "held" if was_dropped();
  die "send: $!\n";
}

sub send_arp {
  my ($device, $operation, $sender, $target_mac, $target) = @_;
  my ($index, $mac) = index_and_mac($device);
  my $broadcast = "\xff" x 6;
  $target_mac //= $mac;
  my $frame = $broadcast . $mac . pack("n", $ETH_ARP)
    . pack("n n C C n", 1, 0x0800, 6, 4, $operation) . $mac . $sender . $target_mac . $target;
  return send_frame($ETH_ARP, $index, $broadcast, $frame);
}

sub checksum {
  my ($data) = @_;
  my $sum = 0;
  $sum += $_ for unpack("n*", $data);
  $sum = ($sum & 0xffff) + ($sum >> 16) while $sum >> 16;
  return ~$sum & 0xffff;
}

sub ask_ipv6 {
  my ($device, $target) = @_;
  my ($index, $mac) = index_and_mac($device);
  my $tail = substr($target, 13);
  my $group = "\xff\x02" . ("\0" x 9) . "\x01\xff" . $tail;
  my $source = "\0" x 16;
  my $body = pack("C C n N", 135, 0, 0, 0) . $target;
  my $sum = checksum($source . $group . pack("N x3 C", length $body, $ICMPV6) . $body);
  substr($body, 2, 2) = pack("n", $sum);
  my $to = "\x33\x33\xff" . $tail;
  my $header = pack("N n C C", 0x60000000, length $body, $ICMPV6, 255) . $source . $group;
  return send_frame($ETH_IPV6, $index, $to, $to . $mac . pack("n", $ETH_IPV6) . $header . $body);
}

sub announce_ipv6 {
  my ($device, $target) = @_;
  my ($index, $mac) = index_and_mac($device);
  my $router = 0;
  if (open(my $file, "<", "/proc/sys/net/ipv6/conf/$device/forwarding")) {
    $router = (readline($file) // 0) + 0;
  }
  socket(my $socket, AF_INET6, SOCK_RAW, $ICMPV6) or die "ICMPv6 socket: $!\n";
  setsockopt($socket, 41, 18, pack("i", 255)) or die "hop limit: $!\n";
  setsockopt($socket, 41, 17, pack("i", $index)) or die "multicast interface: $!\n";
  bind($socket, pack_sockaddr_in6(0, $target)) or die "the address is not on this host: $!\n";
  my $flags = 0x20000000 | ($router ? 0x80000000 : 0);
  my $body = pack("C C n N", 136, 0, 0, $flags) . $target . pack("C C", 2, 1) . $mac;
  my $all_nodes = inet_pton(AF_INET6, "ff02::1");
  return "ok" if defined send($socket, $body, 0, pack_sockaddr_in6(0, $all_nodes, $index));
  return "held" if was_dropped();
  die "send: $!\n";
}

sub announce {
  my ($device, $address) = @_;
  my $bytes = bytes_of($address);
  return announce_ipv6($device, $bytes) if is_ipv6($address);
  my $first = send_arp($device, 1, $bytes, "\0" x 6, $bytes);
  my $second = send_arp($device, 2, $bytes, undef, $bytes);
  return $first eq "ok" ? $second : $first;
}

sub ask {
  my ($device, $address) = @_;
  my $bytes = bytes_of($address);
  return ask_ipv6($device, $bytes) if is_ipv6($address);
  return send_arp($device, 1, "\0" x 4, "\0" x 6, $bytes);
}

# Builds a BPF program that accepts a frame if it passes the byte tests and has one of these words at the offset.
sub build_filter {
  my ($tests, $offset, @words) = @_;
  my @program;
  for my $test (@$tests) {
    my ($at, $value) = @$test;
    push @program, pack("S C C L", 0x30, 0, 0, $at), pack("S C C L", 0x15, 1, 0, $value), pack("S C C L", 0x06, 0, 0, 0);
  }
  push @program, pack("S C C L", 0x20, 0, 0, $offset);
  my $left = @words;
  push @program, pack("S C C L", 0x15, $left--, 0, $_) for @words;
  push @program, pack("S C C L", 0x06, 0, 0, 0), pack("S C C L", 0x06, 0, 0, 0xffff);
  return \@program;
}

sub attach {
  my ($socket, $program) = @_;
  my $code = join("", @$program);
  setsockopt($socket, SOL_SOCKET, 26, pack("S x6 P", scalar @$program, $code)) or die "socket filter: $!\n";
}

sub open_watch {
  my ($protocol, $index, $program) = @_;
  # The socket is bound to its protocol only after the filter is attached, so that it never receives other frames.
  socket(my $socket, $AF_PACKET, SOCK_RAW, 0) or die "packet socket: $!\n";
  attach($socket, $program);
  bind($socket, link_address($protocol, $index, "\0" x 6)) or die "bind: $!\n";
  fcntl($socket, F_SETFL, fcntl($socket, F_GETFL, 0) | O_NONBLOCK) or die "non-blocking: $!\n";
  return $socket;
}

sub lost {
  my ($device) = @_;
  delete $watching{$device};
  print "lost $device\n";
}

sub watch_device {
  my ($device, @addresses) = @_;
  my ($index) = index_and_mac($device);
  my $watch = $watching{$device};
  $watch = $watching{$device} = { index => $index } if !$watch || $watch->{index} != $index;
  my %address_of = map { (bytes_of($_) => $_) } @addresses;
  $watch->{addresses} = \%address_of;
  my @ipv4 = map { unpack("N", $_) } grep { length == 4 } sort keys %address_of;
  my @ipv6 = map { unpack("x12 N", $_) } grep { length == 16 } sort keys %address_of;
  my %programs = (
    $ETH_ARP => build_filter([], 28, @ipv4),
    $ETH_IPV6 => build_filter([[20, $ICMPV6], [54, 136]], 74, @ipv6),
  );
  for my $protocol ($ETH_ARP, $ETH_IPV6) {
    # A socket with nothing left to watch gets a filter that drops everything, because closing it is slow.
    if (my $socket = $watch->{sockets}{$protocol}) { attach($socket, $programs{$protocol}) }
    elsif ($protocol == $ETH_ARP ? @ipv4 : @ipv6) {
      $watch->{sockets}{$protocol} = open_watch($protocol, $index, $programs{$protocol});
    }
  }
}

sub watch {
  my %addresses = map { $_ => [] } keys %watching;
  for my $pair (@_) {
    my ($device, $address) = split(/,/, $pair, 2);
    push @{ $addresses{$device} }, $address;
  }
  for my $device (sort keys %addresses) {
    next if eval { watch_device($device, @{ $addresses{$device} }); 1 };
    die $@ if $@ !~ /^Cannot find device/;
    lost($device);
  }
  return "ok";
}

# A second NIC of this host in the same network answers for all the host's addresses with its own MAC, which is no claim.
sub read_own_macs {
  %own_macs = ();
  open(my $file, "<", "/proc/net/dev") or return;
  while (defined(my $line = readline($file))) {
    my (undef, $mac) = $line =~ /^\s*([^\s:]+):/ ? eval { index_and_mac($1) } : ();
    $own_macs{$mac} = 1 if defined $mac;
  }
}

sub receive {
  my ($device, $protocol, $socket) = @_;
  for (1 .. 64) {
    my $from = recv($socket, my $frame, 2048, 0);
    if (!defined $from) {
      lost($device) if !($!{EAGAIN} || $!{EINTR});
      return;
    }
    # The kernel marks a frame as PACKET_OTHERHOST if its VLAN has no interface here, so it belongs to another network.
    next if (unpack("S n i S C", $from))[4] == 3;
    my $address = $watching{$device}{addresses}{ substr($frame, $protocol == $ETH_ARP ? 28 : 62, $protocol == $ETH_ARP ? 4 : 16) };
    my $mac = substr($frame, $protocol == $ETH_ARP ? 22 : 6, 6);
    my @from = ($mac, substr($frame, 6, 6));
    next if !defined $address || grep { $own_macs{$_} } @from;
    # Claims are limited to twenty a second, because a flood carries no more information.
    my $second = time;
    ($claim_second, $claims) = ($second, 0) if $second != $claim_second;
    next if ++$claims > 20;
    read_own_macs();
    next if grep { $own_macs{$_} } @from;
    print "claim $device $address ", join(":", map { sprintf("%02x", $_) } unpack("C6", $mac)), "\n";
  }
}

sub run_command {
  my ($verb, $id, @words) = split(/ /, $_[0]);
  my $reply = eval {
    $verb eq "announce" ? announce(@words) : $verb eq "ask" ? ask(@words) : $verb eq "watch" ? watch(@words) : die "what?\n";
  };
  my $error = $@;
  chomp $error;
  if ($verb eq "ask" && ($reply // "") eq "ok") {
    $probe_timeouts{$id} = $words[2] / 1000;
    return;
  }
  print defined $reply ? "$reply $id\n" : "failed $id $error\n";
}

my $pending = "";
while (1) {
  my $bits = "";
  vec($bits, fileno(STDIN), 1) = 1;
  my @sockets;
  for my $device (sort keys %watching) {
    my $sockets = $watching{$device}{sockets} // {};
    push @sockets, [$device, $_, $sockets->{$_}] for sort keys %$sockets;
  }
  vec($bits, fileno($_->[2]), 1) = 1 for @sockets;
  # The helper times each probe itself, because on a busy host the caller's timer could fire before a claim is read.
  my ($wait) = sort { $a <=> $b } map { $_ > 0 ? $_ : 0 } values %probe_timeouts;
  my ($ready, $left) = select($bits, undef, undef, $wait);
  next if $ready < 0;
  if (defined $wait) { $_ -= $wait - $left for values %probe_timeouts }
  for my $entry (@sockets) {
    receive(@$entry) if vec($bits, fileno($entry->[2]), 1) && $watching{ $entry->[0] };
  }
  for my $id (grep { $probe_timeouts{$_} <= 0 } keys %probe_timeouts) {
    delete $probe_timeouts{$id};
    print "ok $id\n";
  }
  next if !vec($bits, fileno(STDIN), 1);
  my $count = sysread(STDIN, $pending, 65536, length $pending);
  exit 0 if !$count;
  run_command($1) while $pending =~ s/^([^\n]*)\n//;
}
