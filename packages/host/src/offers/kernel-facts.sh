# shellcheck shell=sh
# Prints the facts that readKernelFacts in system-facts.ts parses.
grep -sH . /sys/kernel/mm/hugepages/*/free_hugepages /sys/devices/system/cpu/online \
  /sys/devices/system/cpu/possible /proc/sys/net/ipv[46]/ip_nonlocal_bind \
  /sys/devices/system/node/node*/hugepages/*/free_hugepages /sys/devices/system/node/online
grep -s ^Hugepagesize: /proc/meminfo
# A container has the host's /proc at /host/proc.
grep -sh ' hugetlbfs ' /proc/self/mounts /host/proc/1/mounts
grep -qsE '^[[:space:]]*swtpm_group[[:space:]]*=[[:space:]]*.(kvm|[+])' /etc/libvirt/qemu.conf; echo "swtpm_group:$?"
# Secrets are found by their files, because libvirt does not say whether a private one has a value, and Quorate must
# not read values.
printf '%s\n' /etc/libvirt/secrets/*
