/**
 * Probes whether the hosts reach each other on the ports that the nodes will use, and measures network and scheduling
 * delays. All hosts run it at the same time, with small and full-sized frames and with connections in both directions.
 */
import { PERL_START } from "./perl.ts";
import type { ClusterPorts } from "../ports.ts";
import { SHELL_START, shellWord } from "../scripts/shell.ts";

/** A host that has heard all others keeps running for as long as they may need to hear it. */
const LIMITS = { leastMs: 2500, lingerMs: 700, mostMs: 10_000 };

const PROBE = String.raw`${PERL_START}
my ($own, $mtu, $udp_port, $tcp_port, $least, $linger, $most, @peers) = @ARGV;

socket(my $datagrams, $family, SOCK_DGRAM, 0) or die "socket: $!\n";
bind($datagrams, place($own, $udp_port)) or die "udp port $udp_port: $!\n";
# A frame that is too long is lost, as it would be later, and not cut into pieces.
setsockopt($datagrams, 0, 10, pack("i", 3)) unless $is_six;
socket(my $door, $family, SOCK_STREAM, 0) or die "socket: $!\n";
setsockopt($door, SOL_SOCKET, SO_REUSEADDR, 1);
bind($door, place($own, $tcp_port)) && listen($door, 64) or die "tcp port $tcp_port: $!\n";
unblocked($datagrams);
unblocked($door);

my $full = "x" x (($mtu < 9000 ? $mtu : 9000) - ($is_six ? 48 : 28) - 64);
my %peer = map { $_ => { heard => 0, full => 0, tcp => 0, answers => 0, worst => 0 } } @peers;
my %dialled;
my (@guests, $complete_at);
my ($began, $tick, $late, $count) = (now_ms(), now_ms(), 0, 0);

while (1) {
  my $now = now_ms();
  if ($now >= $tick) {
    $late = $now - $tick if $count > 0 && $now - $tick > $late;
    $tick = $now + 10;
    $count += 1;
    for my $address (@peers) {
      send($datagrams, sprintf("ask %.3f %s", $now, $count % 10 ? "" : $full), 0, place($address, $udp_port));
      my $peer = $peer{$address};
      next if $peer->{tcp};
      my $call = $dialled{$address};
      if ($call && defined getpeername($call->{socket})) { $peer->{tcp} = 1; close($call->{socket}); next }
      next if $call && $now - $call->{at} < 300;
      socket(my $socket, $family, SOCK_STREAM, 0) or next;
      unblocked($socket);
      bind($socket, place($own, 0));
      connect($socket, place($address, $tcp_port));
      $dialled{$address} = { socket => $socket, at => $now };
    }
  }
  my $is_complete = !grep { !$_->{heard} || !$_->{full} || !$_->{tcp} || !$_->{answers} } values %peer;
  $complete_at //= $now if $is_complete;
  last if $now - $began > $most;
  last if $is_complete && $now - $began > $least && $now - $complete_at > $linger;

  my $ready = "";
  vec($ready, fileno($_), 1) = 1 for ($datagrams, $door);
  my $wait = ($tick - now_ms()) / 1000;
  select($ready, undef, undef, $wait > 0 ? $wait : 0);
  while (defined(my $from = recv($datagrams, my $text, 65536, 0))) {
    my $address = host_of($from);
    my $peer = $peer{$address} or next;
    my ($kind, $sent) = split / /, $text;
    if ($kind eq "ask") {
      $peer->{heard} += 1;
      $peer->{full} = 1 if length($text) > length($full);
      send($datagrams, "answer $sent", 0, $from);
    } elsif ($kind eq "answer") {
      $peer->{answers} += 1;
      my $took = now_ms() - $sent;
      $peer->{worst} = $took if $took > $peer->{worst};
    }
  }
  while (accept(my $guest, $door)) { push @guests, $guest }
}

printf "late %.1f\n", $late;
for my $address (@peers) {
  my $peer = $peer{$address};
  printf "peer %s %d %d %d %.1f\n", $address, $peer->{heard}, $peer->{full}, $peer->{tcp}, $peer->{worst};
}
`;

export function probeScript(
  mark: string,
  own: { address: string; mtu: number; ports: ClusterPorts },
  peers: readonly string[],
  { leastMs, lingerMs, mostMs } = LIMITS,
): string {
  const { heartbeats, routes } = own.ports;
  const values = [own.address, own.mtu, heartbeats, routes, leastMs, lingerMs, mostMs, ...peers];
  const args = values.map((value) => shellWord(String(value))).join(" ");
  return `${SHELL_START}printf '\\n${mark}\\n'\nperl - ${args} <<'END'\n${PROBE}\nEND\n`;
}

/** One host's results. Times are the worst of all samples, in milliseconds. */
export interface Probe {
  /** The scheduling delay of the probe process itself. */
  lateMs: number;
  peers: { address: string; isHeard: boolean; isHeardFull: boolean; connects: boolean; worstMs: number }[];
}

/** Parses the probe's output. Returns null if the probe did not finish. */
export function readProbe(output: string, mark: string): Probe | null {
  const text = output.split(`\n${mark}\n`)[1] ?? "";
  const late = /^late ([\d.]+)$/m.exec(text)?.[1];
  if (late === undefined) return null;
  const peers = [...text.matchAll(/^peer (\S+) (\d+) (\d) (\d) ([\d.]+)$/gm)].map(
    ([, address = "", heard, full, tcp, worst]) => ({
      address,
      isHeard: heard !== "0",
      isHeardFull: full === "1",
      connects: tcp === "1",
      worstMs: Number(worst),
    }),
  );
  return { lateMs: Number(late), peers };
}
