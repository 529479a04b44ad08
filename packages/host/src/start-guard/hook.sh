#!/bin/sh
# Installed by Quorate: refuses a second start of a managed VM. See start-guard.md in its manual.

state=@STATE@ run=@RUN@
# libvirt kills a running VM if a hook fails at "reconnect", so every other operation ends here.
case ${2:-} in
  prepare | restore | migrate) ;;
  # Quorate tests whether libvirt may run this file by naming it as an emulator.
  -no-user-config)
    echo "quorate-runs" >&2
    perl -- "$state/start-guard/check.pl" "$state" "$run" - test
    exit 1
    ;;
  *) exit 0 ;;
esac

[ -e "$state/start-guard/vms" ] || exit 0
# libvirt takes any output for the domain's new XML, so only descriptor 3 leads there.
# Only this one status refuses, so a broken check blocks nothing.
perl -- "$state/start-guard/check.pl" "$state" "$run" "$1" "$2" 3>&1 > /dev/null
[ $? != 213 ]
