# Writes and reads blocks of 4 KiB that are filled with a number, past the page cache. A disk has one at every STRIDE
# bytes, and they are counted across all disks.
#   fill  STRIDE [PATH COUNT]…                  writes 1 to each, and flushes
#   read  STRIDE [PATH COUNT]…                  prints each number, or -1 for a block that has several
#   write STRIDE [PATH COUNT]… USER FIRST FLUSH_SHARE ZERO_SHARE PAUSE_S
#         writes FIRST, FIRST + 1, … to random blocks until its input ends. It prints "BLOCK NUMBER" after each
#         acknowledgement, and "flushed" after each flush. ZERO_SHARE of the writes zero or discard their block instead.
# A block of zeros has the number in the 4 KiB behind it, which is written and flushed before.
use strict;
use warnings;
use Fcntl qw(O_RDONLY O_RDWR O_DIRECT);
use IO::Handle;

my ($mode, $stride, @rest) = @ARGV;
my ($user, $number, $flush_share, $zero_share, $pause) = $mode eq "write" ? splice @rest, -5 : ();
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

sub get {
  my ($block) = @_;
  sysseek $block->[0], $block->[1], 0;
  sysread $block->[0], $buffer, 4096, $start or die "read: $!\n";
  my $value = unpack "N", substr $buffer, $start, 4;
  return substr($buffer, $start, 4096) eq pack("N", $value) x 1024 ? $value : -1;
}

sub flush { $_->sync or die "flush: $!\n" for @disks }

sub behind { [$_[0][0], $_[0][1] + 4096] }

# QEMU uses these three calls: to zero a range, to zero it and free its space, and to discard it.
sub zero {
  my ($block, $value) = @_;
  my ($disk, $offset) = @$block;
  my ($BLKZEROOUT, $BLKDISCARD, $SYS_FALLOCATE, $PUNCH_HOLE_KEEP_SIZE) = (0x127F, 0x1277, 285, 3);
  put(behind($block), $value);
  flush();
  my ($range, $way) = (pack("Q Q", $offset, 4096), rand);
  my $is_done =
      $way < 0.5 ? ioctl($disk, $BLKZEROOUT, $range)
    : $way < 0.7 ? syscall($SYS_FALLOCATE, fileno $disk, $PUNCH_HOLE_KEEP_SIZE, $offset, 4096) == 0
    : ioctl($disk, $BLKDISCARD, $range);
  $is_done or die "zero: $!\n";
}

if ($mode eq "fill") {
  put($_, 1) for @blocks;
  flush();
} elsif ($mode eq "read") {
  print get($_) || get(behind($_)), "\n" for @blocks;
} else {
  $| = 1;
  ($<, $>) = ($user, $user);
  srand $number;
  until (select my $input = "\1", undef, undef, $pause) {
    my $index = int rand @blocks;
    (rand() < $zero_share ? \&zero : \&put)->($blocks[$index], $number);
    print "$index ", $number++, "\n";
    next if rand >= $flush_share;
    flush();
    print "flushed\n";
  }
}
