# Reads the VMs' gates from the kernel, for the gate monitor. It uses netlink, because starting nft several times a second
# would cost more than all of the node's processes.
use strict;
use warnings;

my ($AF_NETLINK, $SOCK_RAW, $NETLINK_NETFILTER, $NFTABLES) = (16, 3, 12, 10);
my ($GET_TABLE, $GET_ELEMENTS, $REQUEST, $DUMP, $ERROR, $DONE, $ENOENT) = (1, 13, 1, 0x300, 2, 3, 2);
my %FAMILIES = (inet => 1, bridge => 7);
my ($netlink, $sequence);

# Splits netlink attributes, and returns the values of those that have this type.
sub attributes {
  my ($bytes, $wanted) = @_;
  my @values;
  for (my $at = 0; $at + 4 <= length $bytes;) {
    my ($length, $type) = unpack("S S", substr($bytes, $at, 4));
    push @values, substr($bytes, $at + 4, $length - 4) if ($type & 0x3fff) == $wanted;
    $at += ($length + 3) & ~3;
  }
  return @values;
}

# The names are the request's attributes 1 and 2. Returns each answer's attributes, or nothing if no such object exists.
sub ask_kernel {
  my ($verb, $flags, $family, @names) = @_;
  $netlink or socket($netlink, $AF_NETLINK, $SOCK_RAW, $NETLINK_NETFILTER) or die "netlink: $!\n";
  my $body = pack("C x3", $FAMILIES{$family});
  $body .= pack("S S Z* x!4", 5 + length $names[$_], $_ + 1, $names[$_]) for 0 .. $#names;
  my $header = pack("L S S L L", 16 + length $body, $NFTABLES << 8 | $verb, $REQUEST | $flags, ++$sequence, 0);
  send($netlink, $header . $body, 0) or die "netlink: $!\n";
  my @answers;
  while (defined recv($netlink, my $bytes, 65536, 0)) {
    for (my $at = 0; $at < length $bytes;) {
      my ($length, $type, undef, $answered, undef, $error) = unpack("L S S L L l", substr($bytes, $at, 20));
      my $attributes = substr($bytes, $at + 20, $length - 20);
      $at += ($length + 3) & ~3;
      next if $answered != $sequence;
      return if $type == $ERROR && $error == -$ENOENT;
      die "nftables answers with the error $error\n" if $type == $ERROR;
      return @answers if $type == $DONE;
      push @answers, $attributes;
      return @answers if !$flags;
    }
  }
  die "netlink: $!\n";
}

sub number_of {
  my ($high, $low) = unpack("N N", $_[0]);
  return $high * 2**32 + $low;
}

# A table that is created again gets another handle. Returns 0 if the table is missing.
sub table_handle {
  my ($family, $name) = @_;
  my ($handle) = map { attributes($_, 4) } ask_kernel($GET_TABLE, 0, $family, $name);
  return defined $handle ? number_of($handle) : 0;
}

# Returns the users in a set of the gate's inet table, each with the milliseconds until it expires.
sub users_in {
  my ($set) = @_;
  my @lists = map { attributes($_, 3) } ask_kernel($GET_ELEMENTS, $DUMP, "inet", "quorate_machines", $set);
  return map {
    my ($key) = map { attributes($_, 1) } attributes($_, 1);
    my ($expiry) = attributes($_, 5);
    (unpack("L", $key) => defined $expiry ? number_of($expiry) : 0);
  } map { attributes($_, 1) } @lists;
}
