# shellcheck shell=sh
# Reads and repairs the data of a copy, below DRBD. Whatever it prints on the standard error is a failure, because a
# pipeline hides the exit code of dd.
# Usage: copy-data RUN_DIRECTORY STEP ID [VALUE…]
runs=$1 step=$2 id=$3
shift 3
run=$runs/$id resource=quorate-$id
umask 077
# Ubuntu's dd, from uutils, fails direct reads and caches direct writes. Ubuntu installs GNU's under this name.
dd=$(command -v gnudd || echo dd)

fail() { echo "$1" >&2; exit 1; }
status() { drbdsetup events2 --now --statistics "$resource"; }

# Usage: read_span VOLUME OFFSET BYTES. DRBD writes past the page cache, so a cached read could be out of date.
read_span() { "$dd" if="$run/$1.data" bs=1M iflag=direct,skip_bytes,count_bytes skip="$2" count="$3" status=none; }

case $step in
  # Prints the size in KiB of each volume's DRBD device. The copies need not be equal beyond that.
  sizes) status | sed -n 's/^exists device .* volume:\([0-9]*\) .* size:\([0-9]*\).*/\1 \2/p' ;;

  # Values: VOLUME OFFSET BYTES for each span.
  checksums) while [ $# -gt 0 ]; do read_span "$1" "$2" "$3" | b2sum --length 128; shift 3; done ;;
  read) while [ $# -gt 0 ]; do read_span "$1" "$2" "$3" | base64 --wrap 0; echo; shift 3; done ;;

  # Value: SECONDS. Waits at most that long until each volume has been seen without a request of the guest.
  settle)
    end=$(($(cut -d . -f 1 /proc/uptime) + $1))
    for volume in $(status | sed -n 's/^exists device .* volume:\([0-9]*\) .*/\1/p'); do
      until status | grep -q "^exists device .* volume:$volume .* upper-pending:0 "; do
        [ "$(cut -d . -f 1 /proc/uptime)" -le "$end" ] || break
        sleep 0.1
      done
    done
    [ "$(status | sed -n 's/^exists peer-device .* replication:\([A-Za-z]*\).*/\1/p' | sort -u)" = Established ] ||
      fail "the copies are not connected"
    ;;

  owner) cat "$runs/owner" ;;

  # Values: OWNER DIRECTORY. For each span, the standard input has a line VOLUME OFFSET BYTES NAME and then its data in base64.
  overwrite)
    # As in drbd.sh: the successor of a process that has crashed waits for this step, or makes it fail.
    exec 9>>"$runs/lock"
    flock --shared 9
    [ "$(cat "$runs/owner")" = "$1" ] || fail "another process has taken over"
    now=$(status)
    echo "$now" | grep -q '^exists resource .* role:Secondary' || fail "the copy is in use"
    ! echo "$now" | grep '^exists connection' | grep -qv connection:StandAlone || fail "the copy is connected"
    mkdir -p "$2"
    # The shell reads a pipe byte by byte, so head takes the data.
    while read -r volume offset bytes name; do
      read_span "$volume" "$offset" "$bytes" >"$2/$name"
      sync "$2/$name" "$2" "$2/.."
      head --bytes $((4 * ((bytes + 2) / 3))) | base64 --decode >"$run/repair"
      [ "$(stat -c %s "$run/repair")" = "$bytes" ] || fail "the data is incomplete"
      "$dd" if="$run/repair" of="$run/$volume.data" bs=1M oflag=direct,seek_bytes seek="$offset" conv=nocreat,notrunc,fsync status=none
    done
    rm -f "$run/repair"
    ;;

  *) fail "unknown step $step" ;;
esac
