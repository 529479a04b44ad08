#!/bin/perl
# PID 1 of a guest with UEFI and a TPM 2.0. It prints the UEFI variable and the sealed secret that it finds, replaces both with
# a random value, prints that, and waits.
#
# No modules: there are none in the guest. TPM commands are as in part 3 of the TPM 2.0 library specification.
$| = 1;
system("/bin/busybox", "mount", "-t", @$_) for [qw(devtmpfs dev /dev)], [qw(proc proc /proc)], [qw(sysfs sys /sys)];
system("/bin/busybox", "insmod", "/modules/efivarfs.ko");
system("/bin/busybox", qw(mount -t efivarfs efivarfs /sys/firmware/efi/efivars));

my $variable = "/sys/firmware/efi/efivars/Quorate-51554f52-4154-4500-8000-000000000000";
my ($OWNER, $PERSISTENT) = (0x40000001, 0x81000100);
my ($EVICT_CONTROL, $CREATE_PRIMARY, $UNSEAL) = (0x120, 0x131, 0x15e);
sysopen(my $tpm, "/dev/tpm0", 2) or die "/dev/tpm0: $!";

# Sends a command with the empty password. Returns the response's body, or undef if the TPM refuses.
sub command {
  my ($code, $handles, $parameters) = @_;
  my $body = pack("N*", @$handles) . pack("N/a*", pack("N n C n", 0x40000009, 0, 0, 0)) . $parameters;
  syswrite($tpm, pack("n N N", 0x8002, 10 + length($body), $code) . $body) or die "TPM: $!";
  sysread($tpm, my $response, 4096) or die "TPM: $!";
  my ($result, $rest) = unpack("x6 N a*", $response);
  return $result == 0 ? $rest : undef;
}

my $found = "none";
if (open(my $file, "<", $variable)) { $found = substr(<$file>, 4) }
my $unsealed = command($UNSEAL, [$PERSISTENT], "");
print "found ", $found, " ", defined $unsealed ? unpack("x4 n/a*", $unsealed) : "none", "\n";

open(my $random, "<", "/proc/sys/kernel/random/boot_id") or die "boot_id: $!";
my $value = substr(<$random>, 0, 8);

# A keyed-hash object without a scheme is sealed data. Its attributes are fixedTPM, fixedParent, userWithAuth and noDA.
my $sensitive = pack("n/a*", pack("n n/a*", 0, $value));
my $public = pack("n/a*", pack("n n N n n n", 0x0008, 0x000b, 0x452, 0, 0x0010, 0));
my $created = command($CREATE_PRIMARY, [$OWNER], $sensitive . $public . pack("n N", 0, 0)) // die "not sealed";
command($EVICT_CONTROL, [$OWNER, $PERSISTENT], pack("N", $PERSISTENT));
command($EVICT_CONTROL, [$OWNER, unpack("N", $created)], pack("N", $PERSISTENT)) // die "not persistent";

# efivarfs makes an unknown variable immutable, which FS_IOC_SETFLAGS undoes. The attributes 7 make it non-volatile.
if (open(my $file, "<", $variable)) { ioctl($file, 0x40086602, my $flags = pack("Q", 0)) }
sysopen(my $file, $variable, 0101, 0600) or die "$variable: $!";
syswrite($file, pack("V", 7) . $value) or die "$variable: $!";
print "wrote $value\n";
sleep;
