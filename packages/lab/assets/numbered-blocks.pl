# Writes and reads blocks of 4 KiB that are filled with a number, past the page cache. A disk has one at every STRIDE
# bytes, and they are counted across all disks.
#   fill  STRIDE [PATH COUNT]…                  writes 1 to each, and flushes
#   read  STRIDE [PATH COUNT]…                  prints each number, or -1 for a block that has several
#   write STRIDE [PATH COUNT]… USER FIRST FLUSH_SHARE PAUSE_S
#         writes FIRST, FIRST + 1, … to random blocks until its input ends. It prints "BLOCK NUMBER" after each
#         acknowledgement, and "flushed" after each flush.
use strict;
use warnings;
use Fcntl qw(O_RDONLY O_RDWR O_DIRECT);
use IO::Handle;

my ($mode, $stride, @rest) = @ARGV;
my ($user, $number, $flush_share, $pause) = $mode eq "write" ? splice @rest, -4 : ();
my (@disks, @blocks);
while (my ($path, $count) = splice @rest, 0, 2) {
  sysopen my $disk, $path, O_DIRECT | ($mode eq "read" ? O_RDONLY : O_RDWR) or die "$path: $!\n";
  push @disks, $disk;
  push @blocks, map { [$disk, $_ * $stride] } 0 .. $count - 1;
}

# Direct I/O needs an aligned buffer.
my $buffer = "";
vec($buffer, 3 * 4096, 8) = 0;
my $start = 4096 - unpack("Q", pack "p", $buffer) % 4096;

sub put {
  my ($block, $value) = @_;
  substr $buffer, $start, 4096, pack("N", $value) x 1024;
  sysseek $block->[0], $block->[1], 0;
  syswrite $block->[0], $buffer, 4096, $start or die "write: $!\n";
}

sub flush { $_->sync or die "flush: $!\n" for @disks }

if ($mode eq "fill") {
  put($_, 1) for @blocks;
  flush();
} elsif ($mode eq "read") {
  for my $block (@blocks) {
    sysseek $block->[0], $block->[1], 0;
    sysread $block->[0], $buffer, 4096, $start or die "read: $!\n";
    my $value = unpack "N", substr $buffer, $start, 4;
    print substr($buffer, $start, 4096) eq pack("N", $value) x 1024 ? $value : -1, "\n";
  }
} else {
  $| = 1;
  ($<, $>) = ($user, $user);
  srand $number;
  until (select my $input = "\1", undef, undef, $pause) {
    my $index = int rand @blocks;
    put($blocks[$index], $number);
    print "$index ", $number++, "\n";
    next if rand >= $flush_share;
    flush();
    print "flushed\n";
  }
}
