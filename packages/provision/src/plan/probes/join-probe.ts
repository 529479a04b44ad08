/**
 * Probes whether a joining host and the running nodes can reach each other. The cluster's ports are still free on the
 * new host, so it listens on them, and the nodes send from other ports. The nodes' membership service drops the new
 * host's datagrams but counts them, which proves that they arrived.
 */
import { PERL_START } from "./perl.ts";
import type { Probed } from "./link-findings.ts";
import type { ClusterPorts } from "../ports.ts";
import { SHELL_START, shellWord } from "../scripts/shell.ts";

/**
 * A host that has reached all others keeps running for as long as they may need. A node reads its counters first, which
 * takes a while.
 */
const LINGER_MS = 1500;
const NEWCOMER_MS = 20_000;
const NODE_MS = 8000;

const PROBE = String.raw`${PERL_START}
my ($own, $listens, $mtu, $udp_port, $tcp_port, $linger, $most, @peers) = @ARGV;
socket(my $datagrams, $family, SOCK_DGRAM, 0) or die "socket: $!\n";
bind($datagrams, place($own, $listens ? $udp_port : 0)) or die "udp port $udp_port: $!\n";
setsockopt($datagrams, 0, 10, pack("i", 3)) unless $is_six;
unblocked($datagrams);
my $door;
if ($listens) {
  socket($door, $family, SOCK_STREAM, 0) or die "socket: $!\n";
  setsockopt($door, SOL_SOCKET, SO_REUSEADDR, 1);
  bind($door, place($own, $tcp_port)) && listen($door, 64) or die "tcp port $tcp_port: $!\n";
  unblocked($door);
}
my $full = "x" x ($mtu - ($is_six ? 48 : 28));
my %peer = map { $_ => { heard => 0, full => 0, called => 0, connects => 0, call => undef } } @peers;
my ($began, $tick, $complete_at, @guests) = (now_ms(), now_ms(), undef);

while (1) {
  my $now = now_ms();
  if ($now >= $tick) {
    $tick = $now + 200;
    for my $address (@peers) {
      my $peer = $peer{$address};
      send($datagrams, "hello", 0, place($address, $udp_port));
      send($datagrams, $full, 0, place($address, $udp_port)) unless $listens;
      $peer->{connects} = 1 if $peer->{call} && defined getpeername($peer->{call});
      next if $peer->{connects} || $peer->{call} && $now - $peer->{at} < 600;
      socket(my $socket, $family, SOCK_STREAM, 0) or next;
      unblocked($socket);
      bind($socket, place($own, 0));
      connect($socket, place($address, $tcp_port));
      @$peer{"call", "at"} = ($socket, $now);
    }
  }
  my $is_complete = !grep { !$_->{connects} || $listens && !($_->{full} && $_->{called}) } values %peer;
  $complete_at //= $now if $is_complete;
  last if $now - $began > $most || $is_complete && $now - $complete_at > $linger;

  my $ready = "";
  vec($ready, fileno($_), 1) = 1 for grep { defined } ($datagrams, $door);
  select($ready, undef, undef, 0.05);
  while (defined(my $from = recv($datagrams, my $text, 65536, 0))) {
    my $peer = $peer{host_of($from)} or next;
    $peer->{heard} = 1;
    $peer->{full} = 1 if length($text) == length($full);
  }
  while ($door && (my $from = accept(my $guest, $door))) {
    push @guests, $guest;
    $peer{host_of($from)}{called} = 1 if $peer{host_of($from)};
  }
}
printf "peer %s %d %d %d\n", $_, $peer{$_}{heard}, $peer{$_}{full}, $peer{$_}{connects} for @peers;
`;

interface Caller {
  address: string;
  mtu: number;
}

function probeOf(
  role: "newcomer" | "node",
  own: Caller,
  ports: ClusterPorts,
  peers: readonly string[],
  mostMs: number,
) {
  const values = [
    own.address,
    role === "newcomer" ? 1 : 0,
    own.mtu,
    ports.heartbeats,
    ports.routes,
    LINGER_MS,
    mostMs,
    ...peers,
  ];
  return `perl - ${values.map((value) => shellWord(String(value))).join(" ")} <<'END'\n${PROBE}\nEND\n`;
}

/** `mark` is an unguessable delimiter, because a login shell may print anything before the script's output. */
export function newcomerScript(
  mark: string,
  own: Caller,
  ports: ClusterPorts,
  nodes: readonly string[],
  mostMs = NEWCOMER_MS,
): string {
  return `${SHELL_START}printf '\\n${mark}\\n'\n${probeOf("newcomer", own, ports, nodes, mostMs)}`;
}

export function nodeScript(
  mark: string,
  own: Caller,
  ports: ClusterPorts,
  newcomer: string,
  mostMs = NODE_MS,
): string {
  return `${SHELL_START}
dropped() { quorate status --json | tr -d ' \\n' | grep -o '"refused":{[^}]*}'; }
before=$(dropped)
printf '\\n${mark}\\n'
${probeOf("node", own, ports, [newcomer], mostMs)}
echo "before $before"
echo "after $(dropped)"
`;
}

type Peers = Probed["probe"]["peers"];

/** Parses the probe's output. Returns null if the probe did not finish. */
export function readNewcomer(output: string, mark: string): Peers | null {
  const text = output.split(`\n${mark}\n`)[1] ?? "";
  const peers = [...text.matchAll(/^peer (\S+) (\d) (\d) (\d)$/gm)].map(
    ([, address = "", heard, full, connects]) => ({
      address,
      isHeard: heard === "1",
      isHeardFull: full === "1",
      connects: connects === "1",
      worstMs: 0,
    }),
  );
  return peers.length === 0 ? null : peers;
}

/**
 * Parses a node's result for the new host. If the node's version does not count dropped datagrams, the host is assumed
 * to be heard.
 */
export function readNode(output: string, mark: string): Peers | null {
  const [peer] = readNewcomer(output, mark) ?? [];
  if (peer === undefined) return null;
  const dropped = (when: string) => {
    const counters = new RegExp(`^${when} "refused":\\{(.*)\\}$`, "m").exec(output)?.[1];
    return counters === undefined ? null : Number(/"refused_truncated":(\d+)/.exec(counters)?.[1] ?? 0);
  };
  const [before, after] = [dropped("before"), dropped("after")];
  return [{ ...peer, isHeard: before === null || after === null || after > before, isHeardFull: true }];
}
