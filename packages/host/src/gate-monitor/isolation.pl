# Cuts VMs off without nftables, for the gate monitor. A routing rule sends every packet of a VM's user to a bridge
# without ports, and the VM's taps and storage link are set down. The rule also holds for the sockets of a killed process.
use strict;
use warnings;

my ($FIRST_VM_USER, $LAST_VM_USER) = (0x40000000, 0x4fffffff);
# A route that refuses packets would make connect() fail at once, and QEMU would back off or give up.
my $BRIDGE = "quorate-drop";
my $TABLE = $FIRST_VM_USER;
# systemd-networkd deletes the rules and routes of any other protocol when it restarts.
my $PROTOCOL = "protocol kernel";
# A classic BPF program whose one instruction returns TC_ACT_SHOT. It needs no module for an action.
my $DROP_ALL = 'protocol all pref 1 handle 1 bpf direct-action bytecode "1,6 0 0 2"';

sub is_vm_user { return $_[0] >= $FIRST_VM_USER && $_[0] <= $LAST_VM_USER }

# Runs the commands in order, up to the first that fails. Returns whether all succeeded.
sub batch {
  my ($tool, $options, @commands) = @_;
  return 1 if !@commands;
  open(my $pipe, "|-", $tool, @$options, "-batch", "-") or return 0;
  print $pipe map { "$_\n" } @commands;
  return close($pipe);
}

sub lines_of {
  open(my $pipe, "-|", @_) or die "$_[0]: $!\n";
  my @lines = readline($pipe);
  close($pipe) or die "@_ has failed\n";
  return @lines;
}

sub ip_batch { return batch("ip", @_) }
sub ip_lines { return lines_of("ip", "-Numeric", "-oneline", @_) }

# A link belongs to a VM by its name, or by its device group if libvirt has named it.
sub list_links {
  my @lines = ip_lines("-details", "link", "show");
  my %has_stp = map { /^\d+: ([^:@]+).* stp_state [1-9]/ ? ($1 => 1) : () } @lines;
  return map {
    my ($index, $name, $flags, $group) = /^(\d+): ([^:@]+)\S* <([^>]*)>.*? group (\S+)/;
    my $user = $name =~ /^qv([\da-f]{7})\./ ? $FIRST_VM_USER + hex($1) : $group;
    my ($master) = / master (\S+)/;
    +{
      index => $index, name => $name, user => $user, is_up => scalar($flags =~ /\bUP\b/),
      has_stp => $master && $has_stp{$master}, is_bridged_tap => scalar(/ tun type tap .* (?:bridge|openvswitch)_slave\b/),
    };
  } @lines;
}

sub names_in {
  opendir(my $entries, $_[0]) or return;
  return readdir($entries);
}

# A stat of a descriptor would hang with its NFS server. Its link and its fdinfo do not.
sub taps_of {
  my ($process) = @_;
  return if (readlink("$process/ns/net") // "") ne readlink("/proc/self/ns/net");
  my @descriptors = grep { (readlink("$process/fd/$_") // "") eq "/dev/net/tun" } names_in("$process/fd");
  return map {
    my $info;
    open($info, "<", "$process/fdinfo/$_") ? map { /^iff:\t(\S+)/ } readline($info) : ();
  } @descriptors;
}

# A tap that was attached while Quorate was down has no device group, so it belongs to the process that has it open.
# The links were listed earlier and are changed by index, so this cannot hit a later tap of the same name.
# A tap without a bridge is left alone, because it would lose its routes. A container sees no VM's process.
sub assign_attached_taps {
  my ($is_isolated, @links) = @_;
  my %unassigned = map { $_->{name} => $_ } grep { $_->{is_bridged_tap} } @links;
  return if !%$is_isolated || !%unassigned;
  for my $process (map { "/proc/$_" } grep { /^\d+$/ } names_in("/proc")) {
    my $user = (stat($process))[4] // next;
    next if !$is_isolated->{$user};
    $_->{user} = $user for map { $unassigned{$_} // () } taps_of($process);
  }
}

# STP holds a port back for 30 s when it is set up again, and the kernel refuses to shorten that. So such a tap gets
# filters instead, unless its qdisc is somebody else's. Marks each tap that `is_filtered`; the others are set down.
# Returns false while a tap may have filters that it should not have.
sub change_filters {
  my ($directory, $is_isolated, @links) = @_;
  my $path = sub { "$directory/filtered.$_[0]{index}" };
  my @freed = grep { !$is_isolated->{ $_->{user} } && -e $path->($_) } @links;
  my @wanted = grep { $is_isolated->{ $_->{user} } && $_->{has_stp} && $_->{is_up} } @links;
  return 1 if !@freed && !@wanted;
  my @lines = eval { lines_of("tc", "qdisc", "show") } or return !@freed;
  my %qdiscs = map { /^qdisc (clsact|ingress) \S+ dev (\S+)/ ? ($2 => $1) : () } @lines;
  my $is_ours = sub { ($qdiscs{ $_[0]{name} } // "") eq "clsact" && -e $path->($_[0]) };
  my @taps = grep { $is_ours->($_) || !$qdiscs{ $_->{name} } && open(my $file, ">", $path->($_)) } @wanted;
  my @commands = map {
    my $tap = "dev if$_->{index}";
    ($qdiscs{ $_->{name} } ? () : "qdisc add $tap clsact", map { "filter replace $tap $_ $DROP_ALL" } qw(ingress egress));
  } @taps;
  if (batch("tc", [], @commands)) { $_->{is_filtered} = 1 for @taps }
  batch("tc", ["-force"], map { "qdisc delete dev if$_->{index} clsact" } grep { $is_ours->($_) } @freed) or return 0;
  unlink(map { $path->($_) } @freed);
  return 1;
}

# Only the links that have a file in the directory are set up again, because an administrator may have set others down.
sub change_links {
  my ($directory, $is_isolated, @links) = @_;
  my @commands;
  for my $link (@links) {
    my $path = "$directory/down.$link->{index}";
    if ($is_isolated->{ $link->{user} }) {
      next if !$link->{is_up} || $link->{is_filtered};
      open(my $file, ">", $path) or warn "$path: $!\n";
      push @commands, "link set dev if$link->{index} down";
    } elsif (-e $path) {
      push @commands, "link set dev if$link->{index} up";
    }
  }
  return ip_batch(["-force"], @commands);
}

sub forget_freed_links {
  my ($directory, $is_isolated, @links) = @_;
  my %keeps_file = map { ("$directory/down.$_->{index}" => 1) } grep { $is_isolated->{ $_->{user} } } @links;
  opendir(my $entries, $directory) or return 0;
  unlink(grep { !$keeps_file{$_} } map { "$directory/$_" } grep { /^down\./ } readdir($entries));
  return 1;
}

# The kernel's first rule delivers to this host's own addresses, where a storage server may run, and a new rule comes after
# all others of its priority. So that rule is added anew, while a copy of it serves.
sub put_local_rule_last {
  my ($family) = @_;
  my @rules = ip_lines($family, "rule", "show");
  my $local = qr/\s+from all lookup 255 *$/m;
  return 1 if join("", @rules) !~ /^0:$local.*^0:[^\n]* lookup $TABLE\b/ms;
  my ($first, $copy) = map { "priority $_ lookup local $PROTOCOL" } 0, 1;
  my @move = ("rule delete priority 0 lookup local", "rule add $first");
  return ip_batch([$family], (grep { /^1:$local/ } @rules) ? @move : ("rule add $copy", @move, "rule delete $copy"));
}

sub change_rules {
  my ($family, $is_isolated) = @_;
  my %has_rule = map { /^0:.* uidrange (\d+)-\d+ lookup $TABLE\b/ ? ($1 => 1) : () } ip_lines($family, "rule", "show");
  my $rule = sub { "priority 0 uidrange $_[0]-$_[0] lookup $TABLE $PROTOCOL" };
  my @changes = (
    (map { "rule add " . $rule->($_) } grep { !$has_rule{$_} } keys %$is_isolated),
    (map { "rule delete " . $rule->($_) } grep { !$is_isolated->{$_} } keys %has_rule),
  );
  # The second route holds while the bridge is missing or down.
  my @routes = map { "$_ table $TABLE $PROTOCOL" } "prohibit default metric 4096", "default dev $BRIDGE";
  return ip_batch([$family], @changes, %has_rule ? "route flush table $TABLE" : ()) if !%$is_isolated;
  ip_batch([$family, "-force"], map { "route replace $_" } @routes);
  return ip_batch([$family], @changes) && put_local_rule_last($family);
}

# Isolates exactly the VMs of these users, changing only what differs. Returns whether that has succeeded.
sub isolate_only {
  my ($directory, @users) = @_;
  my %is_isolated = map { $_ => 1 } @users;
  my @links = list_links();
  my ($bridge) = grep { $_->{name} eq $BRIDGE } @links;
  if (@users && !($bridge && $bridge->{is_up})) {
    ip_batch(["-force"], $bridge ? () : "link add $BRIDGE type bridge", "link set $BRIDGE arp off up");
  }
  my @families = ("-4", -e "/proc/net/if_inet6" ? "-6" : ());
  my @results = map { eval { change_rules($_, \%is_isolated) } // do { warn $@; 0 } } @families;
  my $change = sub {
    push @results, change_filters($directory, \%is_isolated, @_);
    return change_links($directory, \%is_isolated, @_);
  };
  # The search takes a while on a host with many VMs, and their storage links must not wait for it.
  my $are_known_changed = $change->(grep { is_vm_user($_->{user}) } @links);
  my @others = grep { !is_vm_user($_->{user}) } @links;
  assign_attached_taps(\%is_isolated, @others);
  push @results, $change->(@others) && $are_known_changed && forget_freed_links($directory, \%is_isolated, @links);
  push @results, ip_batch([], "link delete $BRIDGE") if $bridge && !@users;
  return !grep { !$_ } @results;
}
