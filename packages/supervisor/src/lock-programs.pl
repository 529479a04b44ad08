# Locks programs and their libraries in memory until its standard input closes, because Node cannot call mlock.
# The arguments are the numbers of the system calls mmap and mlock, and then the programs. It prints `locked`, or why it
# could not lock them.
use strict;
use warnings;

my ($MMAP, $MLOCK, @programs) = @ARGV;
my ($PROT_READ, $MAP_SHARED, $PT_LOAD) = (1, 1, 1);
$0 = "quorate-lock-programs";
$| = 1;

sub fail {
  print "@_\n";
  exit 1;
}

# Returns how much of an ELF file is ever loaded. The rest holds symbols, which are a quarter of Node.
sub loaded_bytes {
  my ($file) = @_;
  read($file, my $start, 4096) or return 0;
  return -s $file if substr($start, 0, 5) ne "\x7fELF\x02";
  my ($table, $entry_bytes, $entries) = unpack("x32 Q x14 S S", $start);
  my $end = 0;
  for my $index (0 .. $entries - 1) {
    seek($file, $table + $index * $entry_bytes, 0);
    read($file, my $entry, $entry_bytes);
    my ($type, $offset, $bytes) = unpack("L x4 Q x16 Q", $entry);
    $end = $offset + $bytes if $type == $PT_LOAD && $offset + $bytes > $end;
  }
  return $end;
}

my %paths = map { $_ => 1 } @programs;
# ldd's exit code is ignored, because it fails for a static program.
open(my $libraries, "-|", "ldd", @programs) or fail("ldd: $!");
while (<$libraries>) {
  $paths{$1} = 1 if m{^\t(?:\S+ => )?(/.*) \(0x};
}
close($libraries);

for my $path (sort keys %paths) {
  open(my $file, "<:raw", $path) or fail("$path: $!");
  my $bytes = loaded_bytes($file) or next;
  my $address = syscall($MMAP + 0, 0, $bytes, $PROT_READ, $MAP_SHARED, fileno($file), 0);
  fail("$path: $!") if $address == -1 || syscall($MLOCK + 0, $address, $bytes) == -1;
}
print "locked\n";
1 while <STDIN>;
