/** The devices that all VMs of the lab and of the benchmarks have. */

export function nbdDiskXml(name: string, address: string, port: number): string {
  return `    <disk type='network' device='disk'>
      <driver name='qemu' type='raw' cache='none'/>
      <source protocol='nbd' name='${name}'>
        <host name='${address}' port='${port}'/>
      </source>
      <target dev='vda' bus='virtio'/>
    </disk>
`;
}

/** One disk and one NIC, without the devices that libvirt would add. `disk` and `others` are whole lines. */
export function devicesXml(disk: string, mac: string, others = ""): string {
  return `  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
${disk}    <interface type='bridge'>
      <mac address='${mac}'/>
      <source bridge='vmbr0'/>
      <model type='virtio'/>
      <rom enabled='no'/>
    </interface>
${others}    <controller type='usb' model='none'/>
    <video><model type='none'/></video>
    <memballoon model='none'/>
  </devices>`;
}
