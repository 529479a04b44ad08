# shellcheck shell=sh
# Carries out one step on the DRBD resource of a replication. Every step can be repeated.
# Usage: drbd RUN_DIRECTORY STATE_DIRECTORY DEVICE_DIRECTORY OWNER STEP ID [VALUE…]
# `attach` and `connect` read the resource's configuration from the standard input.
runs=$1 states=$2 devices=$3 owner=$4 step=$5 id=$6
shift 6
run=$runs/$id state=$states/$id resource=quorate-$id
umask 077

# A step of a process that has crashed must not take effect after its successor has inspected the resources.
exec 9>>"$runs/lock"
if [ "$step" = take-over ]; then
  flock --exclusive 9
  echo "$owner" >"$runs/owner"
  exit
fi
flock --shared 9
read -r current <"$runs/owner"
[ "$current" = "$owner" ] || { echo "another process has taken over" >&2; exit 1; }

# drbdadm notes which file a resource came from, and reads the handlers from it when the kernel calls one.
adm() { drbdadm --config-file "$run/drbd.conf" "$@"; }
configure() { mkdir -p "$run"; cat >"$run/drbd.conf.new"; mv "$run/drbd.conf.new" "$run/drbd.conf"; }
status() { drbdsetup events2 --now "$resource"; }
is_up() { status 2>/dev/null | grep -q '^exists resource'; }
# Prints "VOLUME MINOR DISK_STATE" for each volume.
volumes() { status | sed -n 's/^exists device .* volume:\([0-9]*\) minor:\([0-9]*\) disk:\([A-Za-z]*\).*/\1 \2 \3/p'; }
resume() { volumes | while read -r _ minor _; do drbdsetup resume-io "$minor"; done; }
clear_mark() { [ ! -e "$state/alone" ] || { rm "$state/alone"; sync "$state"; }; }
store_epoch() {
  echo "$1" >"$state/epoch.new"
  sync "$state/epoch.new"
  mv "$state/epoch.new" "$state/epoch"
  sync "$state"
}
# The value "no-data" begins like "no".
is_suspended() { ! status | grep -qE '^exists resource .* suspended:no( |$)'; }
is_primary() { status | grep -q '^exists resource .* role:Primary'; }

# A polite disconnect would let a primary peer go on without a commit.
disconnect() {
  status | grep '^exists connection' | grep -qv connection:StandAlone || return 0
  adm disconnect --force "$resource" || ! status | grep '^exists connection' | grep -qv connection:StandAlone
}

# Otherwise udev would activate a guest's volume group or RAID on the host, from the loop device below DRBD.
hide_from_udev() {
  rules=/run/udev/rules.d/59-quorate.rules
  [ ! -e "$rules" ] && [ -d /run/udev ] || return 0
  mkdir -p /run/udev/rules.d
  echo 'KERNEL=="loop[234]?????", ENV{UDEV_DISABLE_PERSISTENT_STORAGE_RULES_FLAG}="1", ENV{DM_UDEV_DISABLE_OTHER_RULES_FLAG}="1", OPTIONS+="nowatch"' >"$rules"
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
    # Some file systems have no direct I/O. Flushes reach the disk without it too.
    losetup --direct-io=on "$device" 2>/dev/null || true
  fi
  ln -sfn "$device" "$2"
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
    configure
    rm -f "$run/stamp"
    for module in drbd loop; do [ -d "/sys/module/$module" ] || modprobe "$module"; done
    hide_from_udev
    volume=0
    is_up || adm new-resource "$resource"
    for path; do
      volumes | grep -q "^$volume " || adm new-minor "$resource/$volume"
      minor=$(volumes | sed -n "s/^$volume \(.*\) Diskless$/\1/p")
      if [ -n "$minor" ]; then
        ln -sfn "$path" "$run/$volume.image"
        link_device "$path" "$run/$volume.data" $((minor + 100000))
        link_device "$state/$volume.meta" "$run/$volume.meta" $((minor + 200000))
        adm attach "$resource/$volume"
      fi
      volume=$((volume + 1))
    done
    [ ! -e "$state/connected" ] || lock_images
    ;;

  set-stamp)
    cat /proc/sys/kernel/random/uuid >"$run/stamp.new"
    mv "$run/stamp.new" "$run/stamp"
    ;;

  clear-stamp) rm -f "$run/stamp" ;;

  # Values: EPOCH, then options for drbdadm connect.
  connect)
    configure
    check_direct_use
    lock_images
    [ -e "$state/connected" ] || { : >"$state/connected"; sync "$state"; }
    store_epoch "$1"
    shift
    if is_primary && volumes | grep -qv ' UpToDate$'; then echo "the disk has failed" >&2; exit 1; fi
    clear_mark
    rm -f "$run/two-primaries"
    adm connect "$@" "$resource"
    ;;

  disconnect)
    clear_mark
    disconnect
    rm -f "$run/two-primaries"
    ;;

  # Value: EPOCH.
  mark-alone)
    # If this copy has missed the end of a resync, its promotion would not start a new generation.
    if ! is_primary && status | grep -q '^exists peer-device .* peer-disk:Inconsistent'; then
      volumes | while read -r _ minor _; do drbdsetup new-current-uuid "$minor"; done
    fi
    store_epoch "$1"
    : >"$state/alone"
    sync "$state"
    ;;

  resume) resume ;;

  promote)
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
    if status | grep '^exists connection' | grep -qv connection:StandAlone; then
      adm net-options --allow-two-primaries="$1" "$resource"
    fi
    [ "$1" = yes ] || rm -f "$run/two-primaries"
    ;;

  # Value: KiB/s for the whole resource. On a primary whose I/O is suspended, a change of options could hang.
  limit-resync)
    ! is_primary || exit 0
    # DRBD accepts no limit below 250 KiB/s.
    rate=$(($1 / $(volumes | wc -l) + 250))
    volumes | while read -r _ minor _; do drbdsetup disk-options "$minor" --c-max-rate="$rate" --c-min-rate=$((rate / 5)); done
    ;;

  # Values: VOLUME BYTES. The administrator extends a block device.
  extend)
    [ -b "$run/$1.image" ] || extend_file "$run/$1.image" "$2"
    extend_file "$state/$1.meta" $(($(metadata_mib "$2") * 1048576))
    sync "$run/$1.image" "$state/$1.meta"
    [ "$(readlink "$run/$1.data")" = "$(readlink "$run/$1.image")" ] || losetup --set-capacity "$run/$1.data"
    losetup --set-capacity "$run/$1.meta"
    ;;

  # Values: VOLUME BYTES, then options for drbdsetup resize. The device grows once the peer has confirmed its own size.
  resize)
    minor=$(volumes | sed -n "s/^$1 \([0-9]*\) .*/\1/p") bytes=$2 tries=300
    shift 2
    has_grown() { [ $(($(cat "/sys/block/drbd$minor/size") * 512)) -ge "$bytes" ]; }
    has_grown || drbdsetup resize "$minor" "$@"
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
