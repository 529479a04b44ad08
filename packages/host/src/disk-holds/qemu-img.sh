#!/bin/sh
# Installed by Quorate, for libvirt's daemon only: has the node make the snapshots of stopped VMs, whose disks it must
# attach first. See vm-virsh.md in its manual.
export PATH=@PATH@

case "$# ${1-} ${2-}" in
  "4 snapshot -"[acd]) ;;
  # Quorate tests whether libvirt may run this file by naming it as an emulator.
  *" -S -no-user-config") echo "quorate-runs: This was only Quorate's test of its wrapper." >&2; exit 1 ;;
  "6 create -f") case $5 in backing_fmt=*,backing_file=/run/quorate-storage/*) ;; *) exec qemu-img "$@" ;; esac ;;
  *) exec qemu-img "$@" ;;
esac

# shellcheck disable=SC2016 # This is Perl.
exec perl -MSocket -e '
  my $socket = shift;
  my (undef, $flag, $snapshot, $image) = @ARGV;
  ($flag, $image, $snapshot) = ("create $ARGV[2]", @ARGV[4, 5]) if $ARGV[0] eq "create";
  my ($node, $answer) = (undef, "pass");
  if (socket($node, AF_UNIX, SOCK_STREAM, 0) && connect($node, pack_sockaddr_un($socket))) {
    syswrite $node, "$flag\n$image\n$snapshot\0";
    $answer = do { local $/; <$node> } || "the node has ended meanwhile, and the disks may stay held. See: quorate vm list";
  }
  exit 0 if $answer eq "done";
  exec "qemu-img", @ARGV or die "qemu-img: $!\n" if $answer eq "pass";
  print STDERR "Quorate: $answer\n";
  exit 1;' -- @SOCKET@ "$@"
