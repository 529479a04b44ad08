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

sub is_vm_user { return $_[0] >= $FIRST_VM_USER && $_[0] <= $LAST_VM_USER }

# Runs the commands in order, up to the first that fails. Returns whether all succeeded.
sub ip_batch {
  my ($options, @commands) = @_;
  return 1 if !@commands;
  open(my $ip, "|-", "ip", @$options, "-batch", "-") or return 0;
  print $ip map { "$_\n" } @commands;
  return close($ip);
}

sub ip_lines {
  open(my $ip, "-|", "ip", "-Numeric", "-oneline", @_) or die "ip: $!\n";
  my @lines = readline($ip);
  close($ip) or die "ip @_ has failed\n";
  return @lines;
}

# A link belongs to a VM by its name, or by its device group if libvirt has named it.
sub list_links {
  return map {
    my ($index, $name, $flags, $group) = /^(\d+): ([^:@]+)\S* <([^>]*)>.*? group (\S+)/;
    my $user = $name =~ /^qv([\da-f]{7})\./ ? $FIRST_VM_USER + hex($1) : $group;
    +{ index => $index, name => $name, user => $user, is_up => scalar($flags =~ /\bUP\b/) };
  } ip_lines("link", "show");
}

# Only the links that have a file in the directory are set up again, because an administrator may have set others down.
sub change_links {
  my ($directory, $is_isolated, @links) = @_;
  my (@commands, %keeps_file);
  for my $link (@links) {
    my $path = "$directory/down.$link->{index}";
    if ($is_isolated->{ $link->{user} }) {
      $keeps_file{$path} = 1;
      next if !$link->{is_up};
      open(my $file, ">", $path) or warn "$path: $!\n";
      push @commands, "link set dev if$link->{index} down";
    } elsif (-e $path) {
      push @commands, "link set dev if$link->{index} up";
    }
  }
  ip_batch(["-force"], @commands) or return 0;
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
  push @results, change_links($directory, \%is_isolated, @links);
  push @results, ip_batch([], "link delete $BRIDGE") if $bridge && !@users;
  return !grep { !$_ } @results;
}
