/** Runs qemu-img without root. A VM's process can write anything into its image, including the names of other files. */
import { vmUser, VM_USER_FIRST, VM_USER_LAST } from "../../definition/vm-number.ts";

const NOBODY = 65_534;
const AS = 'as() { id=$1; shift; setpriv --reuid="$id" --regid="$id" --clear-groups --no-new-privs "$@"; }';

/** libvirt gives the device to that user too. A node of its own for the device would not share QEMU's locks. */
const WRITE = `${AS}
device=$1 user=$2; shift 2
owner=$(stat --dereference --format=%u -- "$device")
trap 'chown "$owner" -- "$device"' EXIT
chown "$user" -- "$device"
as "$user" "$@"`;

/** A container has only the wider one of the two capabilities. */
const READ = `${AS}
image=$1; shift
owner=$(stat --dereference --format=%u -- "$image")
if [ "$owner" -ge ${VM_USER_FIRST} ] && [ "$owner" -le ${VM_USER_LAST} ] && as "$owner" test -r "$image"; then
  as "$owner" "$@"
else
  capability=+dac_read_search
  setpriv --inh-caps $capability true 2>/dev/null || capability=+dac_override
  as ${NOBODY} --inh-caps $capability --ambient-caps $capability "$@"
fi`;

/** The prefix for a command that writes to the device of a VM that is about to start. It runs as the VM's user. */
export function asWriterOf(device: string, number: number): string[] {
  return ["sh", "-euc", WRITE, "write", device, String(vmUser(number))];
}

/**
 * The prefix for a command that reads an image. It runs as the VM's user if that owns the image. Otherwise it runs as
 * nobody and may read every file, because a change of the owner could collide with the VM's start.
 */
export function asReaderOf(image: string): string[] {
  return ["sh", "-euc", READ, "read", image];
}
