# The gate monitor (ADR 105). It remembers when each VM's gate ends, and then isolates the VM, unless the
# failover-actuator answers that there is no need. It runs apart from the node's processes, after gates.pl and isolation.pl.
# Usage: perl DIRECTORY/monitor.pl [UNIT_FILE | end]
#
# On the socket in that directory it sends `ask TIME [USER:held|USER:exposed ...]`, which names the VMs that were fenced
# while the tables were missing. The failover-actuator sends `answer TIME [USER:STATE ...]` with the states of
# gate-monitor.ts, and leaves out the VMs of which nothing is left. `end` undoes every isolation and ends the monitor.
# The argument `end` does that too, also if no monitor runs.
# A signal undoes nothing, because the host may be shutting down, and its firewall with it.
use strict;
use warnings;
use Fcntl qw(LOCK_EX LOCK_NB);
use POSIX ();
use Socket qw(AF_UNIX MSG_DONTWAIT SOCK_STREAM pack_sockaddr_un);

my ($program, $unit_file) = ($0, $ARGV[0] // "/etc/systemd/system/quorate.service");
my ($directory) = $program =~ m{^(.*)/};
# All times are in milliseconds.
my ($TICK_AT_REST, $TICK, $ASK_EVERY, $REPAIR_EVERY) = (250, 50, 5000, 2000);
# How long an answer counts, and how long the failover-actuator has to pause a VM. Both end within storage_settle's default.
my ($ANSWER_LIFE, $PAUSE_TIME) = (300, 250);
# A paused VM does not begin to write just because its failover-actuator is late.
my $PAUSED_ANSWER_LIFE = 2000;
# A gate that is closed early, as in tables that were just reloaded, may be about to open again.
my $REOPEN_TIME = 1000;
my ($UNUSED_LIFE, $OLDER_VERSION_TIME, $RENEWAL_GAP, $DAY) = (3000, 10_000, 5000, 86_400_000);
my $MARKER_TABLE = "quorate_masked";
my %WARNINGS = (
  held => "VM_GATE_MISSING: %s. The gate monitor keeps it cut off.\n",
  exposed => "VM_NOT_FENCED: %s, and the gate monitor did not run. Two instances may have written to its disks.\n",
);

# By user: the `end` of its gate, when that was last `seen` open, whether it `is_isolated`, and the `report` that is due.
# `listed_end` is what the kernel says at present, which counts unless the gate `may_be_restored` from a file.
my %vms;
# The handles of the tables at the last reading, or "missing", and the time of that reading.
my ($tables, $read_at) = ("unknown", 0);
my ($actuator, $input, $asked_at, $is_asking, $answered_at, %states, @reported);
my ($first_foreign_renewal, $last_foreign_renewal);
my ($alone_since, $saved, $applied, $applied_at) = (0, "", undef, 0);

# The kernel's ticks, in which the gates' timeouts run too.
sub now { return (POSIX::times())[0] * 1000 / POSIX::sysconf(POSIX::_SC_CLK_TCK()) }

sub text_of {
  open(my $file, "<", $_[0]) or return "";
  local $/;
  return readline($file) // "";
}

sub load_state {
  my ($first, @lines) = split(/\n/, text_of("$directory/state"));
  ($tables, $read_at) = split(/ /, $first) if defined $first;
  for (@lines) {
    my ($user, $end, $is_isolated, $report) = split(/ /);
    $vms{$user} = { end => $end, seen => 0, is_isolated => $is_isolated, report => $report };
  }
}

sub save_state {
  my $lines = join("", map { join(" ", $_, @{ $vms{$_} }{qw(end is_isolated)}, $vms{$_}{report} // ()) . "\n" } sort keys %vms);
  return if "$tables $lines" eq $saved;
  open(my $file, ">", "$directory/state.new") or return;
  print $file "$tables $read_at\n$lines";
  $saved = "$tables $lines" if close($file) && rename("$directory/state.new", "$directory/state");
}

sub end {
  isolate_only($directory) or die "the VMs could not be connected again\n";
  system("nft", "delete table inet $MARKER_TABLE") if table_handle("inet", $MARKER_TABLE);
  unlink($program, map { "$directory/$_" } qw(socket state));
  exit 0;
}

# The manual's way out masks the node's unit, and then deletes the VMs' tables by name. An empty table tells that from a
# flush, which would take it too.
my $was_masked;
sub follow_way_out {
  my ($has_tables, $has_any) = @_;
  my $is_masked = (readlink($unit_file) // "") eq "/dev/null";
  return if !$is_masked && !$was_masked;
  $was_masked = $is_masked;
  if (table_handle("inet", $MARKER_TABLE)) {
    system("nft", "delete table inet $MARKER_TABLE") if !$is_masked;
    end() if $is_masked && !$has_any;
  } elsif ($is_masked && $has_tables) {
    # The first command changes nothing, but fails if a flush has come in between.
    system("nft", "add chain bridge quorate_machines prerouting; add table inet $MARKER_TABLE");
  }
}

# 1.1.0 has no gate monitor, and would never answer this one. Only a steady series of renewals shows that release, because
# a failover-actuator also renews just before it connects. With a large token, the gaps are a quarter of a gate's life.
sub note_foreign_renewal {
  my ($now, $life) = @_;
  my $gap = $now - ($last_foreign_renewal // $now);
  undef $first_foreign_renewal if $gap > $RENEWAL_GAP && $gap > $life / 3;
  $last_foreign_renewal = $now;
  end() if $now - ($first_foreign_renewal //= $now) > $OLDER_VERSION_TIME;
}

# A saved ruleset that is loaded again has open gates too. They prolong nothing, and only Quorate renews them.
sub note_open_gate {
  my ($user, $now, $end) = @_;
  my $vm = $vms{$user} //= { end => $end, is_isolated => 0 };
  if ($end > ($vm->{listed_end} // $end) + $TICK) {
    @$vm{qw(is_isolated may_be_restored)} = (0, 0);
    note_foreign_renewal($now, $end - $now) if !$actuator;
  }
  # The kernel was read a moment after `$now`. On a busy host that must not look like a renewal the next time.
  $vm->{listed_end} = $end + now() - $now;
  if (!$vm->{may_be_restored} || $end < $vm->{end}) {
    $vm->{end} = $end if abs($end - $vm->{end}) > $TICK / 2;
  } elsif ($now >= $vm->{end}) {
    return;
  }
  $vm->{seen} = $now;
}

# Returns whether the tables have been missing since the last reading.
sub read_gates {
  my ($now) = @_;
  my %open = users_in("user");
  my @handles = map { table_handle($_, "quorate_machines") } qw(inet bridge);
  my $before = $tables;
  $tables = (grep { !$_ } @handles) ? "missing" : join(",", @handles);
  follow_way_out($tables ne "missing", scalar grep { $_ } @handles);
  my $are_new = $before ne "unknown" && $tables ne $before;
  for my $user (keys %vms) {
    $vms{$user}{may_be_restored} = exists $open{$user} && ($are_new || $vms{$user}{may_be_restored});
    delete $vms{$user}{listed_end} if $are_new || !exists $open{$user};
  }
  note_open_gate($_, $now, $now + $open{$_}) for grep { is_vm_user($_) } keys %open;
  if ($tables ne "missing") {
    $_->{end} = $now + $REOPEN_TIME for grep { $_->{seen} != $now && $_->{end} > $now + $REOPEN_TIME } values %vms;
  }
  return $tables eq "missing" || $are_new;
}

sub state_of {
  my ($user, $now) = @_;
  my $state = $states{$user} // return "unknown";
  return $now - $answered_at <= ($state eq "paused" ? $PAUSED_ANSWER_LIFE : $ANSWER_LIFE) ? $state : "unknown";
}

sub decide {
  my ($now, $were_missing) = @_;
  my $has_tables = $tables ne "missing";
  my $leased;
  for my $user (keys %vms) {
    my ($vm, $state) = ($vms{$user}, state_of($user, $now));
    $vm->{is_reported} = 0 if !$were_missing;
    @$vm{qw(is_isolated may_be_restored)} = (0, 0) if $state eq "owned";
    next if $state eq "owned" || ($now < $vm->{end} || $vm->{seen} == $now) && !$vm->{is_isolated};
    if ($were_missing && !$vm->{is_reported}++) {
      my $is_late = $now - $read_at > 2 * $TICK_AT_REST && $now - $vm->{end} > 2 * $TICK_AT_REST;
      my $outcome = $is_late && !$vm->{is_isolated} ? "exposed" : "held";
      $vm->{report} //= $outcome;
      # The report is lost if the host reboots before a failover-actuator asks for it.
      warn sprintf($WARNINGS{$outcome}, "the packet filter was removed while the VM with the user $user had to be cut off");
    }
    my $is_closed = $has_tables && !$vm->{may_be_restored};
    if ($is_closed && $state eq "paused") { $vm->{is_isolated} = 0 }
    elsif (!$is_closed) { $vm->{is_isolated} = 1 }
    elsif (!$vm->{is_isolated} && ($state eq "unknown" || $now >= $vm->{end} + $PAUSE_TIME)) {
      # A VM with an ungated NIC keeps its other connections. It starts elsewhere only when this host is off.
      $vm->{is_isolated} = exists(($leased //= { users_in("leased") })->{$user}) ? 1 : 0;
    }
  }
  $read_at = $now;
}

# It is repeated, because a network's restart may undo it, and a VM may get another tap.
sub apply {
  my ($now) = @_;
  my @users = sort grep { $vms{$_}{is_isolated} } keys %vms;
  return if defined $applied && $applied eq "@users" && !(@users && $now - $applied_at >= $REPAIR_EVERY);
  undef $applied;
  ($applied, $applied_at) = ("@users", $now) if isolate_only($directory, @users);
}

sub ask {
  my ($now, $is_urgent) = @_;
  return if !$actuator || $is_asking || $now - $asked_at < ($is_urgent ? $TICK : $ASK_EVERY);
  @reported = grep { defined $vms{$_}{report} } keys %vms;
  ($asked_at, $is_asking) = ($now, 1);
  send($actuator, join(" ", "ask", $now, map { "$_:$vms{$_}{report}" } @reported) . "\n", MSG_DONTWAIT);
}

# A failover-actuator that is ending sends the time "last" without being asked.
sub take_answer {
  my ($time, @pairs) = @_;
  %states = map { split(/:/) } @pairs;
  if ($time eq "last") { $answered_at = now() }
  else {
    ($answered_at, $is_asking) = ($time, 0);
    delete $vms{$_}{report} for grep { $vms{$_} } splice(@reported);
  }
  for my $user (grep { !$states{$_} } keys %vms) {
    delete $vms{$user} if $vms{$user}{seen} < $answered_at && !defined $vms{$user}{report};
  }
  # These gates had closed before the monitor started.
  $vms{$_} //= { end => $answered_at, seen => 0, is_isolated => 0 } for grep { $states{$_} =~ /^(running|paused)$/ } keys %states;
}

sub receive {
  if (!sysread($actuator, $input, 65536, length $input)) {
    ($actuator, $alone_since, $first_foreign_renewal) = (undef, now(), undef);
    return;
  }
  while ($input =~ s/^([^\n]*)\n//) {
    my ($verb, @words) = split(/ /, $1);
    $verb eq "end" ? end() : take_answer(@words);
  }
}

# Returns how long to wait for the next round.
sub round {
  my $now = now();
  decide($now, read_gates($now));
  my @ends = sort { $a <=> $b } grep { $_ < $now + $DAY } map { $_->{end} } values %vms;
  my $is_isolating = grep { $_->{is_isolated} } values %vms;
  end() if !$actuator && !@ends && !$is_isolating && $now - $alone_since > $UNUSED_LIFE;
  my $is_urgent = $is_isolating || grep { $_->{seen} != $now || $_->{end} < $now + $TICK_AT_REST + $TICK } values %vms;
  ask($now, $is_urgent);
  save_state();
  apply($now);
  my ($next) = grep { $_ > 0 } map { $_ - now() } @ends;
  my $tick = $is_urgent ? $TICK : $TICK_AT_REST;
  return defined $next && $next < $tick ? $next : $tick;
}

umask(077);
$SIG{PIPE} = "IGNORE";
# systemd would take death by one of these signals for success, and not restart the monitor.
$SIG{$_} = sub { exit 1 } for qw(TERM INT HUP);
# The path of a socket has at most 107 bytes.
chdir($directory) or die "$directory: $!\n";
open(my $lock, ">", "$directory/lock") or die "$directory/lock: $!\n";
if ("@ARGV" eq "end") {
  until (flock($lock, LOCK_EX | LOCK_NB)) {
    socket(my $running, AF_UNIX, SOCK_STREAM, 0) or die "socket: $!\n";
    send($running, "end\n", 0) if connect($running, pack_sockaddr_un("socket"));
    sleep(1);
  }
  end();
}
flock($lock, LOCK_EX | LOCK_NB) or exit 0;
my $source = text_of($program);
$0 = "quorate-gate-monitor";
setpriority(0, 0, -20);
unlink("socket");
socket(my $listener, AF_UNIX, SOCK_STREAM, 0) or die "socket: $!\n";
bind($listener, pack_sockaddr_un("socket")) && listen($listener, 4) or die "$directory/socket: $!\n";
load_state();
$alone_since = now();

# Removing the package deletes the directory.
while (-e "socket") {
  my $wait = eval { round() } // do { warn $@; $TICK_AT_REST };
  my $ready = "";
  vec($ready, fileno($_), 1) = 1 for $listener, $actuator // ();
  next if select($ready, undef, undef, $wait / 1000) <= 0;
  receive() if $actuator && vec($ready, fileno($actuator), 1);
  next if !vec($ready, fileno($listener), 1) || !accept(my $client, $listener);
  # A failover-actuator writes its own version of this program before it connects.
  exec($^X, $program, @ARGV) if !grep { $_ eq text_of($program) } $source, "";
  ($actuator, $input, $asked_at, $is_asking) = ($client, "", -$ASK_EVERY, 0);
}
