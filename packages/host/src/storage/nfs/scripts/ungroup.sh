# shellcheck shell=sh
# Takes a VM's images from the groups that other VMs are in. An adoption needs libvirt's group to write until the guest
# has left its first process, and on Ubuntu that is kvm, like the group of every managed VM that uses KVM.
# Usage: ungroup USER LIBVIRT_GROUP FILE...
user=$1 libvirt_group=$2
shift 2
kvm_group=$(getent group kvm | cut -d: -f3)

# The owner may do this even where root is squashed.
as_user() {
  setpriv --reuid="$user" --regid="$user" --clear-groups "$@"
}

for file; do
  case $(as_user stat --dereference --format=%u:%g:%A "$file") in
    # A change of the mode would also end what an ACL allows, so it is the second choice.
    "$user:$libvirt_group":?????w* | "$user:$kvm_group":?????w*) as_user chgrp "$user" "$file" || as_user chmod g-rw "$file" ;;
  esac
done
