# shellcheck shell=sh
# Carries out one step on the DRBD resource of a replication. Every step can be repeated.
# Usage: drbd RUN_DIRECTORY STATE_DIRECTORY DEVICE_DIRECTORY OWNER STEP ID [VALUE…]
# `attach` and `connect` read the resource's configuration from the standard input.
runs=$1 states=$2 devices=$3 owner=$4 step=$5 id=$6
shift 6
run=$runs/$id state=$states/$id resource=quorate-$id
umask 077
# This edit of a resource's file makes the kernel refuse `drbdadm connect`. A copy that goes on alone must not connect
# before its mark is removed: if its disk then failed, only the peer would get the writes, and the mark would be false.
no_connect='s/cram-hmac-alg [^;]*;/cram-hmac-alg only-quorate-connects;/'

# Usage: find_mapping data|metadata VOLUME. Sets `mapping` to its name in the device mapper, and `mapped` to its device.
# It fails if there is none.
find_mapping() {
  mapping=quorate-$1-$id-$2
  for entry in /sys/block/dm-*; do
    { read -r name <"$entry/dm/name"; } 2>/dev/null || continue
    [ "$name" != "$mapping" ] || { mapped=/dev/${entry##*/}; return 0; }
  done
  return 1
}

is_on_btrfs() { [ "$(stat --file-system -c %T "$1")" = btrfs ]; }
has_direct_io() {
  loop=$(readlink "$run/$1.data")
  [ -f "$run/$1.image" ] && grep -qs 1 "/sys/block/${loop#/dev/}/loop/dio"
}
# Before Linux 6.0, a loop device with direct I/O ignores the attribute S.
can_be_synchronous() { has_direct_io "$1" && ! grep -q '^[0-5]\.' /proc/sys/kernel/osrelease; }
is_synchronous() { can_be_synchronous "$1" && lsattr -d "$(realpath "$run/$1.image")" 2>/dev/null | grep -q '^[^ ]*S'; }

# Linux's DRBD confirms its peer's writes as stable just before it flushes them, and the peer then forgets them. A file
# with the attribute S completes a write only when that is stable. Block devices and ZFS have no such attribute, and a
# loop device without direct I/O would flush after every 4 KiB. Usage: make_synchronous VOLUME
make_synchronous() {
  can_be_synchronous "$1" && ! is_synchronous "$1" || return 0
  # Somebody may have removed the attribute while flushes were skipped.
  rm -f "$run/$1.stable"
  ! find_mapping data "$1" || echo "write back" >"/sys/block/${mapped#/dev/}/queue/write_cache" || true
  image=$(realpath "$run/$1.image")
  # A release before 1.1.0 may have given it direct I/O, which ends with the next boot.
  ! is_on_btrfs "$image" || return 0
  # The link lets `remove` find the file, also after a reboot.
  ln -sfn "$image" "$state/$1.synchronous" || true
  chattr +S "$image" 2>/dev/null || true
}

# A flush adds nothing to a synchronous write, but costs three more, because a loop device commits the file's times with
# it. So the data's mapping declares that it has no cache. The file `stable` says that no earlier write is left in one,
# and the package's prerm leaves `keep-flushes`. Usage: skip_flushes VOLUME
skip_flushes() {
  [ -e "$run/$1.stable" ] && [ ! -e "$runs/keep-flushes" ] && find_mapping data "$1" && is_synchronous "$1" || return 0
  queue=/sys/block/${mapped#/dev/}/queue
  # A later kernel may pass on requests to write zeroes: see `data_table`.
  grep -qx 0 "$queue/write_zeroes_max_bytes" || return 0
  echo "write through" >"$queue/write_cache" || true
}

# Stores for the next attach whether the peer's writes can wait in a cache here. Usage: note_cache VOLUME
note_cache() {
  if is_synchronous "$1"; then
    [ ! -e "$state/$1.cached" ] || { rm "$state/$1.cached"; sync "$state"; }
  else
    [ -e "$state/$1.cached" ] || { : >"$state/$1.cached"; sync "$state"; }
  fi
}

# At shutdown, quorate-disks.service must release the loop devices before their file systems are unmounted. It cannot name
# those, and one with `nofail` has no order relative to local-fs.target. So an empty unit stands between the two: systemd
# orders it after the mount of its working directory. A second call for a directory fails, because the unit exists.
# Usage: order_unmount DIRECTORY
order_unmount() {
  timeout 5 systemd-run --no-block --remain-after-exit --unit="quorate-disks-$(echo "$1" | cksum | cut -d ' ' -f 1)" \
    --description="Quorate replicated disks in $1" --property=WorkingDirectory="$1" --property=DefaultDependencies=no \
    --property=Before=quorate-disks.service --property=Before=shutdown.target --property=Conflicts=shutdown.target \
    true </dev/null >/dev/null 2>&1 || true
}
# Prints the directories of these images, as far as they are files.
directories_of() {
  for image; do [ ! -f "$image" ] || dirname "$(realpath "$image")"; done
}

# A step of a process that has crashed must not take effect after its successor has inspected the resources.
exec 9>>"$runs/lock"
if [ "$step" = take-over ]; then
  flock --exclusive 9
  echo "$owner" >"$runs/owner"
  rm -f "$runs/keep-flushes"
  # This unit detaches the copies at shutdown. A container has no systemd.
  timeout 5 systemctl start --no-block quorate-disks.service >/dev/null 2>&1 || true
  { echo "$states"; directories_of "$runs"/*/*.image; } | sort -u | while read -r each; do order_unmount "$each"; done
  # A volume stays attached through upgrades, so a release before 1.1.0 may have attached or stamped it.
  for link in "$runs"/*/*.meta; do
    file=${link#"$runs"/}
    id=${file%/*} volume=${file#*/} volume=${volume%.*}
    run=$runs/$id state=$states/$id
    [ -L "$link" ] || continue
    [ ! -e "$state/$volume.ordered" ] || find_mapping metadata "$volume" || { rm "$state/$volume.ordered"; sync "$state"; }
    [ ! -e "$run/stamp" ] || make_synchronous "$volume"
    skip_flushes "$volume"
    # A full system disk must not keep the other steps from running.
    (note_cache "$volume") || true
  done
  for file in "$runs"/*/drbd.conf; do
    id=${file#"$runs"/}
    [ ! -e "$states/${id%/*}/alone" ] || sed -i "$no_connect" "$file"
  done
  exit
fi
flock --shared 9
read -r current <"$runs/owner"
[ "$current" = "$owner" ] || { echo "another process has taken over" >&2; exit 1; }

# drbdadm notes which file a resource came from, and reads the handlers from it when the kernel calls one.
adm() { drbdadm --config-file "$run/drbd.conf" "$@"; }
# The edited file is prepared now, because a guest waits for `forbid_connect`, and /run may be full by then.
configure() {
  mkdir -p "$run"
  cat >"$run/drbd.conf.new"
  sed "$no_connect" "$run/drbd.conf.new" >"$run/no-connect.conf.new"
  mv "$run/no-connect.conf.new" "$run/no-connect.conf"
  mv "$run/drbd.conf.new" "$run/drbd.conf"
}
status() { drbdsetup events2 --now "$@" "$resource"; }
is_up() { status 2>/dev/null | grep -q '^exists resource'; }
# Prints "VOLUME MINOR DISK_STATE" for each volume.
volumes() { status | sed -n 's/^exists device .* volume:\([0-9]*\) minor:\([0-9]*\) disk:\([A-Za-z]*\).*/\1 \2 \3/p'; }
minor_of() { volumes | sed -n "s/^$1 \([0-9]*\) .*/\1/p"; }
# The first volume ends the suspension of all, but each starts its new generation only by its own command.
resume() {
  : >"$run/resuming"
  volumes | while read -r _ minor _; do drbdsetup resume-io "$minor"; done
  rm "$run/resuming"
}
# Usage: mark_suspect VOLUME…. These may lack writes that no bitmap records.
mark_suspect() {
  for each; do touch "$state/$each.suspect"; done
  [ $# = 0 ] || sync "$state"
}
clear_mark() { [ ! -e "$state/alone" ] || { rm "$state/alone"; sync "$state"; }; }
clear_saved_stamp() { [ ! -e "$state/stamp" ] || { rm "$state/stamp"; sync "$state"; }; }
store_epoch() {
  echo "$1" >"$state/epoch.new"
  sync "$state/epoch.new"
  mv "$state/epoch.new" "$state/epoch"
  sync "$state"
}
# The value "no-data" begins like "no".
is_suspended() { [ -e "$run/resuming" ] || ! status | grep -qE '^exists resource .* suspended:no( |$)'; }
has_failed() { status --statistics | grep -qE ' (disk:(Diskless|Failed)|write-ordering:(drain|none))'; }
is_primary() { status | grep -q '^exists resource .* role:Primary'; }
is_standalone() { ! status | grep '^exists connection' | grep -qv connection:StandAlone; }
# A change of a connection's options needs the unedited file. Only the step `connect` restores that.
forbid_connect() {
  is_standalone || return 0
  [ ! -e "$run/no-connect.conf" ] || mv "$run/no-connect.conf" "$run/drbd.conf"
  # There is no prepared file if a release before 1.1.0 has configured the resource since the last boot.
  grep -q only-quorate-connects "$run/drbd.conf" || sed -i "$no_connect" "$run/drbd.conf"
}

# A polite disconnect would let a primary peer go on without a commit.
disconnect() {
  is_standalone || adm disconnect --force "$resource" || is_standalone
}

# Otherwise udev would activate a guest's volume group or RAID on the host, from the loop device below DRBD.
hide_from_udev() {
  rules=/run/udev/rules.d/59-quorate-drbd.rules
  # The rules of a release before 1.1.0 last until the next boot, and do not cover the data's mapping.
  [ -d /run/udev ] && ! grep -qs quorate-data "$rules" || return 0
  mkdir -p /run/udev/rules.d
  ignore='ENV{UDEV_DISABLE_PERSISTENT_STORAGE_RULES_FLAG}="1", ENV{DM_UDEV_DISABLE_DISK_RULES_FLAG}="1", ENV{DM_UDEV_DISABLE_OTHER_RULES_FLAG}="1", OPTIONS+="nowatch"'
  printf '%s\n' "KERNEL==\"loop[2345]?????\", $ignore" "ENV{DM_NAME}==\"quorate-data-*|quorate-metadata-*\", $ignore" >"$rules"
  udevadm control --reload
}

# Usage: link_device PATH LINK LOOP_NUMBER. DRBD needs block devices, so a file gets a loop device. So does a
# device with larger sectors, because it must take the same requests as the other copy.
link_device() {
  device=$1
  if [ ! -b "$1" ] || [ "$(blockdev --getss "$1")" != 512 ]; then
    [ -e "$1" ] || { echo "$1 does not exist" >&2; exit 1; }
    device=/dev/loop$3
    losetup --associated "$1" | grep -q "^$device:" || losetup "$device" "$1"
    # Some file systems have no direct I/O. Flushes reach the disk without it too. btrfs would take its checksum from a
    # page that the guest may still change, and could then not read the block.
    is_on_btrfs "$1" || losetup --direct-io=on "$device" 2>/dev/null || true
  fi
  ln -sfn "$device" "$2"
}

# DRBD forgets a write once it has flushed its metadata, as if that had flushed the data too. This table makes it so.
# All reads and writes go to the metadata, but each flush also goes to a second loop device on the data, because DRBD
# claims the first for itself. Only the target "delay" has a separate device for flushes; it delays nothing here.
# Usage: metadata_table VOLUME MINOR
metadata_table() {
  meta=loop$(($2 + 200000))
  read -r sectors <"/sys/block/$meta/size"
  echo "0 8 delay /dev/$meta 0 0 /dev/$meta 0 0 /dev/loop$(($2 + 400000)) 0 0"
  echo "8 $((sectors - 8)) linear /dev/$meta 8"
}

# The attribute S does not cover a request to write zeroes: ext4 ignores it, and XFS zeroes partial blocks in the page
# cache. The target "delay" takes no such requests, so the kernel sends ordinary writes instead. It does take discards.
# Usage: data_table VOLUME
data_table() {
  loop=$(readlink "$run/$1.data")
  read -r sectors <"/sys/block/${loop#/dev/}/size"
  echo "0 $sectors delay $loop 0 0"
}

# Only XFS, and ext4 with a journal, are known to complete a synchronous write or discard when it is stable.
# Usage: needs_data_table VOLUME
needs_data_table() {
  can_be_synchronous "$1" || return 1
  device=$(readlink "/sys/dev/block/$(stat -L -c %Hd:%Ld "$run/$1.image")") || return 1
  [ -d "/sys/fs/xfs/${device##*/}" ] || grep -qsx '[0-9]*' "/sys/fs/ext4/${device##*/}/journal_task"
}

# Without this option, dmsetup would wait for udev, whose answer does not reach a container.
mapper() { dmsetup --noudevsync "$@"; }

# Adopts the loop device's size, and waits for the requests in flight. Unlike `dmsetup suspend`, it cannot be interrupted
# with the device suspended. The lock keeps a size that was read before a grow from being loaded after it.
# Usage: reload_data_table VOLUME
reload_data_table() {
  find_mapping data "$1" || return 0
  (
    flock 8
    data_table "$1" | mapper reload "$mapping"
    mapper resume --nolockfs "$mapping"
  ) 8<"$run"
}

# Removes what an interrupted `attach_volume` has left. Usage: unmap VOLUME MINOR
unmap() {
  for kind in data metadata; do
    ! find_mapping "$kind" "$1" || mapper remove --retry "$mapping" || ! find_mapping "$kind" "$1"
  done
  [ ! -e "/sys/block/loop$(($2 + 400000))/loop" ] || losetup --detach "/dev/loop$(($2 + 400000))"
}

# A resync then discards blocks of zeros instead of sending them. A block device may not read as zeros afterwards, and
# a new copy would lose the space that was reserved for it. Usage: allow_discards VOLUME MINOR
allow_discards() { [ -b "$run/$1.image" ] || drbdsetup disk-options "$2" --rs-discard-granularity=262144; }

# Usage: attach_volume VOLUME MINOR. The added devices disappear when DRBD closes them, so a detach needs no
# further step.
attach_volume() {
  flusher=/dev/loop$(($2 + 400000))
  losetup --sizelimit 4096 "$flusher" "$run/$1.image"
  metadata_table "$1" "$2" | mapper create "quorate-metadata-$id-$1"
  losetup --detach "$flusher"
  find_mapping metadata "$1"
  ln -sfn "$mapped" "$run/$1.mapped"
  mappings=$mapping disk=$run/$1.data
  rm -f "$run/$1.stable"
  if needs_data_table "$1"; then
    data_table "$1" | mapper create "quorate-data-$id-$1"
    find_mapping data "$1"
    mappings="$mappings $mapping" disk=$mapped
  fi
  ln -sfn "$disk" "$run/$1.disk"
  result=0
  : >"$run/$1.attached"
  adm attach "$resource/$1" || { result=$?; rm "$run/$1.attached"; }
  rm "$run/$1.mapped" "$run/$1.disk"
  # shellcheck disable=SC2086 # The list is split into arguments on purpose.
  mapper remove --deferred $mappings
  [ "$result" = 0 ] || exit "$result"
  [ -e "$state/$1.ordered" ] || { : >"$state/$1.ordered"; sync "$state"; }
  [ "$is_consistent" = 0 ] || allow_discards "$1" "$2"
}

# Whether the VM runs on the other copy's volume, which therefore is the good one. Usage: is_served_by_peer VOLUME
is_served_by_peer() {
  now=$(status)
  echo "$now" | grep -q "^exists peer-device .* volume:$1 .* peer-disk:UpToDate" && echo "$now" | grep -q ' role:Primary'
}

# The kernel reports a failed write only once, so DRBD may never learn of this one. The guest must not go on with a disk
# that has lost writes while the peer has them. Usage: flush_data VOLUME MAY_DETACH
flush_data() {
  ! sync "$run/$1.data" || return 0
  if [ "$2" = yes ] && is_primary && is_served_by_peer "$1"; then drbdsetup detach --force "$(minor_of "$1")" || true; fi
  mark_suspect "$1"
  exit 1
}

# When Linux's DRBD reads a bitmap that ends with a whole word of 64 bits, it clears that word, and so forgets the last
# 256 KiB. No command sets single bits, so if that word has any, DRBD is told to set all. Usage: keep_last_bits VOLUME MINOR
keep_last_bits() {
  # The metadata begins with the size in sectors, and has its bitmap at 36 KiB.
  bits=$((($(od -An -N8 -tu8 --endian=big "$run/$1.meta") + 7) / 8))
  [ $bits -gt 0 ] && [ $((bits % 64)) = 0 ] || return 0
  drbdmeta "$2" v08 "$run/$1.meta" flex-external apply-al
  [ "$(od -An -j $((36864 + bits / 8 - 8)) -N8 -tx8 "$run/$1.meta")" = " 0000000000000000" ] ||
    drbdmeta --force "$2" v08 "$run/$1.meta" flex-external set-gi ::::::::1 >/dev/null
}

# Makes up for the writes that a detached volume may have lost, and sets `is_consistent`. Usage: review_metadata VOLUME MINOR
review_metadata() {
  generation=$(drbdmeta "$2" v08 "$run/$1.meta" flex-external get-gi)
  IFS=: read -r _ _ _ _ is_consistent _ was_primary was_connected _ _ has_crashed _ <<END
$generation
END
  # A resync clears its bits on both hosts before the data is flushed, so one that was interrupted starts again.
  if [ "$is_consistent" = 0 ] || { [ -e "$state/$1.suspect" ] && is_served_by_peer "$1"; }; then
    drbdmeta --force "$2" v08 "$run/$1.meta" flex-external invalidate
    rm -f "$state/$1.suspect"
    return
  fi
  if [ "$was_primary" = 1 ] || [ "$has_crashed" = 1 ]; then
    # Without the table above, the activity log does not cover what a primary has lost.
    [ -e "$state/$1.ordered" ] || mark_suspect "$1"
    # Nor does it after a power cut in the attach, which moves the log into the bitmap without a flush in between.
    rm -f "$state/$1.ordered"
    sync "$state"
  fi
  # It may have gone down between a confirmation and its flush. `has_crashed` can be left from an earlier crash.
  if [ "$was_primary" = 0 ] && [ "$was_connected" = 1 ] && [ -e "$state/$1.cached" ]; then mark_suspect "$1"; fi
  keep_last_bits "$1" "$2"
}

has_differences() { status --statistics | grep -q "^exists peer-device .* volume:$1 .* out-of-sync:[1-9]"; }
replication_is() { status | grep -qE "^exists peer-device .* volume:$1 replication:($2)"; }

# A resize or an invalidation waits for the writes in flight, and meanwhile blocks every other DRBD command on this host.
# If the peer has died unnoticed, those writes end only by such a command. Usage: require_answering_peer VOLUME
require_answering_peer() {
  before=0 samples=300
  while [ $samples -gt 0 ]; do
    pending=$(status --statistics | sed -n "/ replication:Off/d; s/^exists peer-device .* volume:$1 .* pending:\([0-9]*\).*/\1/p")
    [ -n "$pending" ] || break
    [ "$pending" -gt 0 ] && [ "$pending" -ge "$before" ] || return 0
    before=$pending samples=$((samples - 1))
    sleep 0.1
  done
  echo "the other copy does not answer" >&2
  exit 1
}

# Makes the copies of a volume equal. While connected, DRBD itself refuses to overwrite the only good one.
# Usage: resync_fully invalidate|invalidate-remote VOLUME MINOR
resync_fully() {
  replication_is "$2" 'Established peer-disk:UpToDate' || { echo "the other copy is not up to date" >&2; exit 1; }
  require_answering_peer "$2"
  drbdsetup "$1" "$3"
  # Until the target is inconsistent, a lost connection would cancel the resync.
  while replication_is "$2" 'StartingSync|WF'; do sleep 0.1; done
  replication_is "$2" 'Sync|PausedSync|Established' || { echo "the resync has not begun" >&2; exit 1; }
  rm -f "$state/$2.suspect"
  sync "$state"
}

# QEMU and qemu-img refuse to write an image on whose byte 201 someone has a lock. That lock belongs to an open file, and
# a loop device of one sector keeps the file open, so no process has to. losetup would open the file anew.
# shellcheck disable=SC2016 # This is Perl.
hold_lock='
  my ($path, $number) = @ARGV;
  my ($F_OFD_SETLK, $LOOP_CTL_ADD, $LOOP_SET_FD, $LOOP_SET_STATUS64) = (37, 0x4C80, 0x4C00, 0x4C04);
  open my $image, "<", $path or die "$path: $!\n";
  fcntl $image, $F_OFD_SETLK, my $range = pack("x8 q q x8", 201, 1) or die "$path cannot be locked: $!\n";
  open my $control, "<", "/dev/loop-control" or die "/dev/loop-control: $!\n";
  ioctl $control, $LOOP_CTL_ADD, 0 + $number;
  open my $loop, "<", "/dev/loop$number" or die "/dev/loop$number: $!\n";
  ioctl $loop, $LOOP_SET_FD, fileno $image or die "/dev/loop$number: $!\n";
  ioctl $loop, $LOOP_SET_STATUS64, my $size = pack("x32 Q x192", 512) or die "/dev/loop$number: $!\n";'

# A write below DRBD would never reach the other copy.
lock_images() {
  volumes | while read -r volume minor _; do
    number=$((minor + 300000))
    ln -sfn "/dev/loop$number" "$run/$volume.lock"
    [ -e "/sys/block/loop$number/loop" ] || perl -e "$hold_lock" "$run/$volume.image" "$number"
  done
}

size_of() { if [ -b "$1" ]; then blockdev --getsize64 "$1"; else stat -L -c %s "$1"; fi; }

# Until the first connection, an instance may have used the files directly: through the page cache, and with a resize.
check_direct_use() {
  [ ! -e "$state/connected" ] || return 0
  for image in "$run"/*.image; do
    read -r bytes <"$state/$(basename "$image" .image).bytes"
    if [ "$(size_of "$image")" -gt "$bytes" ]; then
      echo "$(readlink "$image") has grown since replication was ordered. Unreplicate the VM, and then replicate it again" >&2
      exit 1
    fi
    sync "$image"
  done
}

# In a container, the processes of a VM must be within reach of kill.
require_host_processes() {
  [ -z "${QUORATE_IN_CONTAINER-}" ] || [ "$(readlink /proc/self/ns/pid)" = "$(readlink /proc/1/ns/pid)" ] ||
    { echo "the container does not share the host's processes: use compose.replication.yaml" >&2; exit 1; }
}

# Usage: extend_file PATH BYTES. It reserves only the added space, because the rest may be sparse on purpose.
extend_file() {
  old=$(size_of "$1")
  [ "$old" -lt "$2" ] || return 0
  failure=$(fallocate --offset "$old" --length $(($2 - old)) "$1" 2>&1) && return
  case $failure in
    *"not supported"*) truncate --size "$2" "$1" ;;
    *) truncate --size "$old" "$1"; echo "$1: $failure" >&2; exit 1 ;;
  esac
}

# The bitmap has one bit for each 4 KiB.
metadata_mib() { echo $(($1 / 32768 / 1048576 + 2)); }

# Usage: prepare_data PATH BYTES STAGE OWN
prepare_data() {
  if [ -b "$1" ]; then
    [ "$(blockdev --getsize64 "$1")" -ge "$2" ] || { echo "$1 is smaller than $2 bytes" >&2; exit 1; }
    return
  fi
  if [ "$3" = source ]; then
    truncate --no-create --size ">$2" "$1"
  elif [ "$4" = own ]; then
    mkdir -p "$(dirname "$1")"
    # The first resync writes every block, so the space is needed anyway.
    : >>"$1"
    extend_file "$1" "$2"
  fi
  sync "$1" "$(dirname "$1")"
}

case $step in
  # Values: COPY VM_NUMBER EPOCH STAGE OWN MINOR, then PATH BYTES for each volume.
  create)
    [ ! -e "$state" ] || exit 0
    copy=$1 number=$2 epoch=$3 stage=$4 own=$5 minor=$6 volume=0
    shift 6
    new=$states/new-$id
    rm -rf "$new"
    mkdir -p "$new"
    while [ $# -gt 0 ]; do
      prepare_data "$1" "$2" "$stage" "$own"
      [ "$own" != own ] || ln -s "$1" "$new/$volume.own"
      dd if=/dev/zero of="$new/$volume.meta" bs=1M count="$(metadata_mib "$2")" status=none
      drbdmeta --force $((minor + volume)) v08 "$new/$volume.meta" flex-external create-md >/dev/null
      echo "$2" >"$new/$volume.bytes"
      # The flags say: consistent, up to date, and the peer is outdated.
      [ "$stage" != source ] ||
        drbdmeta --force $((minor + volume)) v08 "$new/$volume.meta" flex-external \
          set-gi "$(od -An -N7 -tx1 /dev/urandom | tr -d ' ')10:0:0:0:1:1:0:0:0:1" >/dev/null
      volume=$((volume + 1))
      shift 2
    done
    echo "$copy $number" >"$new/copy"
    echo "$epoch" >"$new/epoch"
    [ "$stage" != source ] || : >"$new/alone"
    sync "$new"/*.meta "$new"/*.bytes "$new/copy" "$new/epoch" "$new"
    mv "$new" "$state"
    sync "$states" "$states/.."
    ;;

  # Values: the path of each volume.
  attach)
    require_host_processes
    if is_up && ! is_standalone; then configure; else sed "$no_connect" | configure; fi
    rm -f "$run/stamp"
    for module in drbd loop dm_delay; do [ -d "/sys/module/$module" ] || modprobe "$module"; done
    read -r version </sys/module/drbd/version
    case $version in
      8.4.*) ;;
      *)
        echo "the loaded module is DRBD $version, and Quorate needs the kernel's own 8.4. Remove the other (apt-get remove drbd-dkms), and reboot" >&2
        exit 1
        ;;
    esac
    hide_from_udev
    is_up || { rm -f "$run"/*.attached; adm new-resource "$resource"; }
    volume=$(volumes | wc -l)
    while [ "$volume" -lt $# ]; do
      adm new-minor "$resource/$volume"
      volume=$((volume + 1))
    done
    volumes | sort -n | while read -r volume minor disk; do
      path=$1
      shift
      [ "$disk" = Diskless ] || continue
      # The disk has failed. If the copy had no stamp then, `clear-stamp` has not marked it.
      [ ! -e "$run/$volume.attached" ] || { mark_suspect "$volume"; rm "$run/$volume.attached"; }
      unmap "$volume" "$minor"
      ln -sfn "$path" "$run/$volume.image"
      link_device "$path" "$run/$volume.data" $((minor + 100000))
      link_device "$state/$volume.meta" "$run/$volume.meta" $((minor + 200000))
      review_metadata "$volume" "$minor"
      attach_volume "$volume" "$minor"
      [ ! -f "$path" ] || order_unmount "$(directories_of "$path")"
    done
    [ ! -e "$state/connected" ] || lock_images
    ;;

  # Value: yes if the other copy is current, or no.
  set-stamp)
    for link in "$run"/*.data; do
      volume=$(basename "$link" .data)
      # The first resync is faster without this.
      make_synchronous "$volume"
      # A write that began before that is not synchronous, so it must end before the last flush.
      reload_data_table "$volume"
      flush_data "$volume" "$1"
      note_cache "$volume"
      : >"$run/$volume.stable"
      skip_flushes "$volume"
    done
    # On a primary whose I/O is suspended, a change of options could hang.
    is_primary || volumes | while read -r volume minor _; do allow_discards "$volume" "$minor" || true; done
    cat /proc/sys/kernel/random/uuid >"$run/stamp.new"
    mv "$run/stamp.new" "$run/stamp"
    ;;

  # A disk that has failed may have lost its cache.
  clear-stamp)
    trap 'rm -f "$run/stamp"' EXIT
    # shellcheck disable=SC2046 # The list is split into arguments on purpose.
    mark_suspect $(volumes | sed -n 's/ .* \(Diskless\|Failed\|Detaching\)$//p')
    ;;

  # After a failed flush DRBD sends no more, until the option changes. It does not say which volume failed.
  mark-suspect)
    rm -f "$run/stamp"
    # shellcheck disable=SC2046 # The list is split into arguments on purpose.
    mark_suspect $(volumes | cut -d ' ' -f 1)
    volumes | while read -r _ minor disk; do
      [ "$disk" != Diskless ] || continue
      drbdsetup disk-options "$minor" --disk-flushes=no
      drbdsetup disk-options "$minor" --disk-flushes=yes
    done
    ;;

  invalidate)
    rm -f "$run/stamp"
    # The peer confirms this copy afterwards, and does not know of differences that only this bitmap lists.
    volumes | while read -r volume _; do
      if replication_is "$volume" Established && has_differences "$volume"; then mark_suspect "$volume"; fi
    done
    volumes | while read -r volume minor _; do
      [ ! -e "$state/$volume.suspect" ] || resync_fully invalidate "$volume" "$minor"
    done
    ;;

  invalidate-peer)
    volumes | while read -r volume minor _; do
      if [ -e "$state/$volume.suspect" ] || has_differences "$volume"; then
        resync_fully invalidate-remote "$volume" "$minor"
      fi
    done
    ;;

  # Values: EPOCH, then options for drbdadm connect.
  connect)
    is_standalone || { echo "the copy has been connected by hand" >&2; exit 1; }
    check_direct_use
    lock_images
    [ -e "$state/connected" ] || { : >"$state/connected"; sync "$state"; }
    for link in "$run"/*.data; do note_cache "$(basename "$link" .data)"; done
    store_epoch "$1"
    shift
    if is_primary && volumes | grep -qv ' UpToDate$'; then echo "the disk has failed" >&2; exit 1; fi
    clear_mark
    clear_saved_stamp
    configure
    rm -f "$run/two-primaries"
    # A volume that a release before 1.1.0 has attached would slow down the resync whenever the guest is busy.
    find_mapping metadata 0 || is_suspended ||
      volumes | while read -r _ minor _; do drbdsetup disk-options "$minor" --c-min-rate=0 || true; done
    adm connect "$@" "$resource"
    ;;

  disconnect)
    clear_mark
    clear_saved_stamp
    disconnect
    forbid_connect
    rm -f "$run/two-primaries"
    ;;

  prepare-shutdown)
    before=$(status)
    # A disconnect flushes the data, and so spares the copy a full resync after the next boot.
    for mark in "$state"/*.cached; do
      if [ -e "$mark" ] && ! is_primary; then disconnect; fi
    done
    # A VM that runs on either copy keeps the connection for as long as it can.
    ! status | grep -q ' role:Primary' || exit 0
    [ ! -e "$state/alone" ] || exit 0
    disconnect
    forbid_connect
    for link in "$run"/*.data; do flush_data "$(basename "$link" .data)" no; done
    now=$(status --statistics)
    [ -e "$run/stamp" ] && echo "$now" | grep -q '^exists resource .* role:Secondary .*write-ordering:flush' || exit 0
    ! echo "$now" | grep -E '^exists (device|connection)' | grep -qvE ' (disk:UpToDate|connection:StandAlone)' || exit 0
    # After a reboot, `mark-alone` could not tell whether a resync to such a peer has ended unnoticed.
    ! printf '%s\n' "$before" "$now" | grep -qE ' peer-disk:(Inconsistent|Outdated)' || exit 0
    # A stamp that is written in part equals no recorded one.
    cp "$run/stamp" "$state/stamp"
    sync "$state/stamp" "$state"
    ;;

  # Value: EPOCH.
  mark-alone)
    forbid_connect
    is_standalone || { echo "the copy has been connected by hand" >&2; exit 1; }
    if volumes | grep -qE ' (Diskless|Failed|Detaching)$'; then echo "the disk has failed" >&2; exit 1; fi
    # If this copy has missed the end of a resync, its promotion would not start a new generation.
    if ! is_primary && status | grep -q '^exists peer-device .* peer-disk:Inconsistent'; then
      volumes | while read -r _ minor _; do drbdsetup new-current-uuid "$minor"; done
    fi
    store_epoch "$1"
    : >"$state/alone"
    rm -f "$state/stamp"
    sync "$state"
    ;;

  resume) resume ;;

  promote)
    if has_failed; then echo "the disk has failed" >&2; exit 1; fi
    check_direct_use
    (umask 022 && mkdir -p "$devices")
    volumes | while read -r volume minor _; do ln -sfn "/dev/drbd$minor" "$devices/$id-$volume"; done
    adm primary "$resource"
    ;;

  # Value: the user of the VM's processes.
  demote)
    rm -f "$devices/$id"-*
    # Resuming acknowledges the writes that were held back, so no guest may be left to learn of that.
    if is_suspended; then
      require_host_processes
      setpriv --reuid "$1" --regid "$1" --clear-groups sh -c 'kill -KILL -1' 2>/dev/null || true
      resume
    fi
    # QEMU closes the devices a moment after it was told to exit.
    tries=50
    until failure=$(adm secondary "$resource" 2>&1); do
      tries=$((tries - 1))
      [ $tries -gt 0 ] || { echo "$failure" >&2; exit 1; }
      ! is_suspended || { echo "$failure" >&2; exit 1; }
      sleep 0.1
    done
    ;;

  # Value: yes or no. The file exists whenever two primaries may be allowed.
  two-primaries)
    [ "$1" = no ] || : >"$run/two-primaries"
    is_standalone || adm net-options --allow-two-primaries="$1" "$resource"
    [ "$1" = yes ] || rm -f "$run/two-primaries"
    ;;

  # Value: yes if the copy must never again connect in clear, or no.
  mark-encrypted)
    if [ "$1" = yes ]; then : >"$state/encrypted"; else rm -f "$state/encrypted"; fi
    sync "$state"
    ;;

  # Reads the secret from the standard input. It counts from the next handshake on.
  load-secret)
    read -r secret
    ! is_standalone || exit 0
    if is_suspended || [ -e "$run/two-primaries" ]; then echo "the options cannot be changed now" >&2; exit 1; fi
    case $(drbdsetup show "$resource") in
      *"$secret"*) ;;
      *) adm net-options --shared-secret="$secret" "$resource" ;;
    esac
    ;;

  # Value: KiB/s for each volume. On a primary whose I/O is suspended, a change of options could hang.
  limit-resync)
    ! is_primary || exit 0
    # DRBD accepts no limit below 250 KiB/s. resource-file.ts explains the options.
    rate=$(($1 + 250))
    volumes | while read -r _ minor _; do
      drbdsetup disk-options "$minor" --resync-rate=$rate --c-max-rate=$rate --c-min-rate=0 --c-fill-target=$((rate / 20 + 512))k
    done
    ;;

  # Values: VOLUME BYTES. The administrator extends a block device.
  extend)
    [ -b "$run/$1.image" ] || extend_file "$run/$1.image" "$2"
    extend_file "$state/$1.meta" $(($(metadata_mib "$2") * 1048576))
    sync "$run/$1.image" "$state/$1.meta"
    [ "$(readlink "$run/$1.data")" = "$(readlink "$run/$1.image")" ] || losetup --set-capacity "$run/$1.data"
    losetup --set-capacity "$run/$1.meta"
    # A new table has a cache again.
    reload_data_table "$1"
    skip_flushes "$1"
    if find_mapping metadata "$1"; then
      metadata_table "$1" "$(minor_of "$1")" | mapper reload "$mapping"
      mapper resume --nolockfs "$mapping"
    fi
    ;;

  # Values: VOLUME BYTES, then options for drbdsetup resize. The device grows once the peer has confirmed its own size.
  resize)
    minor=$(minor_of "$1") volume=$1 bytes=$2 tries=300
    shift 2
    has_grown() { [ $(($(cat "/sys/block/drbd$minor/size") * 512)) -ge "$bytes" ]; }
    has_grown || { require_answering_peer "$volume"; drbdsetup resize "$minor" "$@"; }
    until has_grown; do
      tries=$((tries - 1))
      [ $tries -gt 0 ] || { echo "the other copy has not confirmed the new size" >&2; exit 1; }
      sleep 0.1
    done
    ;;

  down)
    disconnect
    drbdsetup down "$resource"
    ;;

  # Value: "data" to delete the files that Quorate has created.
  remove)
    for link in "$state"/*.synchronous; do chattr -S "$(readlink "$link")" 2>/dev/null || true; done
    for link in "$run"/*.meta; do
      device=$(readlink "$link") || continue
      unmap "$(basename "$link" .meta)" $((${device#/dev/loop} - 200000))
    done
    for link in "$run"/*.data "$run"/*.meta "$run"/*.lock; do
      device=$(readlink "$link") || continue
      case $device in /dev/loop[234]?????) [ ! -e "/sys/block/${device#/dev/}/loop" ] || losetup --detach "$device" ;; esac
    done
    for link in "$state"/*.own; do
      if [ "$1" = data ] && [ -L "$link" ]; then rm -f "$(readlink "$link")"; fi
    done
    rm -rf "$run" "$states/old-$id"
    mv "$state" "$states/old-$id"
    rm -rf "$states/old-$id"
    ;;

  *) echo "unknown step $step" >&2; exit 2 ;;
esac
