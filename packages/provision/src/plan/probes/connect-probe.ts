/**
 * Probes whether the hosts of a running cluster can open new connections to each other's NATS server, and measures
 * connection and scheduling delays. Heartbeats need no probe, because the nodes report which peers they hear.
 */
import { PERL_START } from "./perl.ts";
import { SHELL_START, shellWord } from "../scripts/shell.ts";

/** Connections are made sparingly, because each one adds a line to the peer's log. */
const LIMITS = { leastMs: 1500, mostMs: 5000, everyMs: 500 };

const PROBE = String.raw`${PERL_START}
my ($own, $port, $least, $most, $every, @peers) = @ARGV;
my %peer = map { $_ => { connects => 0, worst => 0, next => 0, call => undef } } @peers;
my ($began, $tick, $late) = (now_ms(), now_ms() + 10, 0);

while (1) {
  my $now = now_ms();
  if ($now >= $tick) {
    $late = $now - $tick if $now - $tick > $late;
    $tick = $now + 10;
  }
  my $ready = "";
  for my $address (@peers) {
    my $peer = $peer{$address};
    if (my $call = $peer->{call}) {
      if (defined getpeername($call->{socket})) {
        my $took = now_ms() - $call->{at};
        $peer->{worst} = $took if $took > $peer->{worst};
        $peer->{connects} = 1;
        $peer->{call} = undef;
      } elsif (unpack("i", getsockopt($call->{socket}, SOL_SOCKET, SO_ERROR))) {
        $peer->{call} = undef;
      } else {
        vec($ready, fileno($call->{socket}), 1) = 1;
      }
    } elsif ($now >= $peer->{next}) {
      $peer->{next} = $now + $every;
      socket(my $socket, $family, SOCK_STREAM, 0) or next;
      unblocked($socket);
      bind($socket, place($own, 0));
      connect($socket, place($address, $port));
      $peer->{call} = { socket => $socket, at => $now };
      vec($ready, fileno($socket), 1) = 1;
    }
  }
  my $is_complete = !grep { !$_->{connects} } values %peer;
  last if $now - $began > ($is_complete ? $least : $most);
  my $wait = ($tick - now_ms()) / 1000;
  select(undef, $ready, undef, $wait > 0 ? $wait : 0);
}

printf "late %.1f\n", $late;
printf "peer %s %d %.1f\n", $_, $peer{$_}{connects}, $peer{$_}{worst} for @peers;
`;

export function connectProbeScript(
  mark: string,
  own: { address: string; port: number },
  peers: readonly string[],
  { leastMs, mostMs, everyMs } = LIMITS,
): string {
  const values = [own.address, own.port, leastMs, mostMs, everyMs, ...peers];
  const args = values.map((value) => shellWord(String(value))).join(" ");
  return `${SHELL_START}printf '\\n${mark}\\n'\nperl - ${args} <<'END'\n${PROBE}\nEND\n`;
}

/** One host's results. Times are the worst of all attempts, in milliseconds. */
export interface ConnectProbe {
  /** The scheduling delay of the probe process itself. */
  lateMs: number;
  peers: { address: string; connects: boolean; worstMs: number }[];
}

/** Parses the probe's output. Returns null if the probe did not finish. */
export function readConnectProbe(output: string, mark: string): ConnectProbe | null {
  const text = output.split(`\n${mark}\n`)[1] ?? "";
  const late = /^late ([\d.]+)$/m.exec(text)?.[1];
  if (late === undefined) return null;
  const peers = [...text.matchAll(/^peer (\S+) (\d) ([\d.]+)$/gm)].map(
    ([, address = "", connects, worst]) => ({ address, connects: connects === "1", worstMs: Number(worst) }),
  );
  return { lateMs: Number(late), peers };
}
