// Each driver has a fake that passes the same test suite, for code that is tested without a real host.
export { createFakeAddress } from "./address/fake-address.ts";
export { createFakeAnnouncer } from "./announcer/fake-announcer.ts";
export { createFakeCarrier } from "./carrier/fake-carrier.ts";
export { FakeKernel } from "./fake/fake-kernel.ts";
export { createFakeGate, FakeTables } from "./gate/fake-gate.ts";
export { createFakeHypervisor, FakeVms } from "./hypervisor/fake-hypervisor.ts";
export { createFakeLinkMonitor } from "./link-monitor/fake-link-monitor.ts";
export { createFakeLockFile, FakeFiles } from "./lock-file/fake-lock-file.ts";
export { createFakeVmGate } from "./vm-gate/fake-vm-gate.ts";
export { FakeVmKernel } from "./vm-gate/fake-vm-kernel.ts";
export {
  createFakeReadinessProbe,
  createFakeService,
  FakeServiceProcess,
} from "./managed-service/fake-service.ts";
export { createFakeRouting, FakeRoutingTables } from "./routing/fake-routing.ts";
export { createFakeStorageProbe, FakeStorages } from "./storage-probe/fake-storage-probe.ts";
export { createFakeWatchdog, FakeWatchdogDevice } from "./watchdog/fake-watchdog.ts";
