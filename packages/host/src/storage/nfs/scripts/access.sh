# shellcheck shell=sh
# Lets a VM's user open an image on NFS. The action "check" changes nothing, and predicts whether "start" would succeed.
# Prints "was-writable" if that user could write to the file before.
# Exits with 3 if the file cannot be found, 4 if access cannot be granted, 5 if that needs a tool that is missing,
# 6 if the VM would write outside DIRECTORY, which holds its own mounts, and 7 if the VM may have chosen the file itself
# and it is the disk of a user from FIRST_VM_USER to LAST_VM_USER.
# Usage: access start|migration|check FILE r|rw USER NFS_VERSION LIBVIRT_GROUP DIRECTORY [FIRST_VM_USER LAST_VM_USER]
action=$1 file=$2 access=$3 user=$4 version=$5 libvirt_group=$6 directory=$7 first_vm_user=${8-} last_vm_user=${9-}

as() {
  id=$1
  shift
  setpriv --reuid="$id" --regid="$id" --clear-groups "$@"
}

# Only opening the file makes the client ask the server. It would answer access(2) from its cache.
can_open() {
  if [ "$access" = r ] || [ "$action" = check ]; then
    "$@" dd if="$file" count=0 status=none 2>/dev/null && { [ "$access" = r ] || "$@" test -w "$file"; }
  else
    "$@" dd if=/dev/null of="$file" conv=nocreat,notrunc status=none 2>/dev/null
  fi
}

# A symbolic link may be newer than the definition, and lead to a mount that no gate covers.
if [ "$action" != check ] && [ "$access" = rw ]; then
  real=$(as "$user" realpath --canonicalize-missing -- "$file") || exit 3
  case $real in "$directory"/*) ;; *) exit 6 ;; esac
fi

# An owner can give itself the permission.
if as "$user" test -w "$file" -o -O "$file"; then echo was-writable; fi
if can_open as "$user"; then exit; fi
owners=$(as "$user" stat --dereference --format=%u:%g "$file" 2>/dev/null) || exit 3
owner=${owners%:*}
acl_tool=nfs4_setfacl
[ "$version" != 3 ] || acl_tool=setfacl

# The owner may set an ACL even where root is squashed, and nobody loses access by it.
by_acl() {
  if [ "$version" = 3 ]; then
    as "$owner" setfacl --modify "user:$user:$access" "$file"
  else
    as "$owner" nfs4_setfacl -a "A::$user:$(echo "$access" | sed 's/w/wa/')tcy" "$file"
  fi 2>/dev/null && can_open as "$user"
}

can_set_acl() {
  [ "$owner" != 0 ] || test -w "$file"
}

by_owner() {
  chown "$user" "$file" 2>/dev/null && can_open as "$user"
}

# Prints the users that Quorate may have given the file to.
writers() {
  echo "$owner"
  if [ "$version" = 3 ]; then
    as "$owner" getfacl --numeric "$file" | sed -n 's/^user:\([0-9][0-9]*\):.w.*/\1/p'
  else
    as "$owner" nfs4_getfacl "$file" | sed -n 's/^A::\([0-9][0-9]*\)[^:]*:.*w.*/\1/p'
  fi 2>/dev/null
}

is_disk_of_other_vm() {
  for writer in $(writers); do
    if [ "$writer" -ge "$first_vm_user" ] && [ "$writer" -le "$last_vm_user" ] && [ "$writer" != "$user" ]; then return; fi
  done
  return 1
}

if [ -n "$first_vm_user" ] && is_disk_of_other_vm; then
  exit 7
elif [ "$action" = check ]; then
  # Root may write to any file unless it is squashed.
  if [ "$access" = rw ] && test -w "$file"; then exit; fi
  if can_set_acl && command -v $acl_tool >/dev/null; then exit; fi
elif [ "$access" = r ]; then
  # Other VMs may use the same file, so it keeps its owner. Nor may it become readable for all: it holds a guest's data.
  if by_acl; then exit; fi
elif [ "$action" = start ]; then
  if by_owner || by_acl; then exit; fi
else
  # The source of a live migration is still writing, and the server checks each write. A VM that libvirt started with its
  # own user keeps its access through the file's group, until ungroup.sh ends that.
  if by_acl; then exit; fi
  if [ "${owners#*:}" = "$libvirt_group" ] && chmod g+rw "$file" 2>/dev/null && by_owner; then exit; fi
fi

# A VM that uses KVM is in this group.
if can_open setpriv --reuid="$user" --regid=kvm --clear-groups 2>/dev/null; then
  [ "$access" = r ] || echo was-writable
  exit
fi
if can_set_acl && ! command -v $acl_tool >/dev/null; then exit 5; fi
exit 4
