import type { DecisionTable } from "./table.ts";

/** Reason codes of the failover-actuator for guest health and the start order. */
export const GUEST_DECISIONS = {
  VM_BOOTING: {
    weight: "notable",
    rule: "After a start or a reboot, a guest has `probe_grace` to pass its probe. Without a probe it counts as ready after `ready_after`.",
    otherwise: "With neither setting it would have counted as ready at once.",
  },
  VM_READY: {
    weight: "notable",
    rule: "A guest is ready when its host's probe passes, or its `ready_after` is over. VMs that start after it wait for that.",
    otherwise: "If its probe had not passed within `probe_grace`, it would have counted as failed.",
  },
  VM_PROBE_FAILED: {
    weight: "important",
    rule: "A guest counts as failed when its probe fails for `probe_timeout` without a break, or does not pass within `probe_grace` of a boot. It is restarted only with `on_failure: restart`.",
    otherwise: "One passed probe in that time would have kept it ready.",
  },
  VM_GUEST_FAILED: {
    weight: "important",
    headline: 55,
    rule: "A guest that has panicked or tripped its watchdog is left as it is where its definition asks for that, unless its rules say `on_failure: restart` and libvirt has paused it.",
    otherwise:
      "With `<on_crash>destroy</on_crash>` and `<watchdog action='reset'>` it would have been started again.",
  },
  VM_GUEST_RESET: {
    weight: "important",
    headline: 55,
    rule: "With `<on_crash>restart</on_crash>` or `<watchdog action='reset'>`, libvirt resets a guest that has panicked or hung. Its QEMU process stays, so `max_restarts` does not limit this.",
    otherwise:
      "With `<on_crash>destroy</on_crash>` or `action='poweroff'` Quorate would have started it again, and counted that.",
  },
  VM_GUEST_RESTARTED: {
    weight: "important",
    headline: 56,
    rule: "With `on_failure: restart`, a failed guest is restarted, on its host if that may take it. After a failed probe it is first asked to shut down, and has `shutdown_grace` for that, or else 60 s.",
    otherwise: "With `on_failure: report` it would only have been reported.",
  },
  VM_RESTART_HELD: {
    weight: "important",
    rule: "A probe alone restarts no guest that is being backed up or migrated, that is suspended, whose storage, network or `after` is not ready, that fails together with others, or that has never passed that probe.",
    otherwise: "It is restarted if it still fails a `probe_timeout` after that has ended.",
  },
  VM_CRASH_LOOP: {
    weight: "important",
    headline: 57,
    rule: "A VM is restarted after a failure at most `max_restarts` times within an hour.",
    otherwise: "`quorate vm start` clears the count. A change of master does not.",
  },
  VM_STAYS_OFF: {
    weight: "important",
    rule: "With `on_shutdown: stay-off`, a guest that shuts down counts as stopped by an operator. With `libvirt_tools: follow` that is the default, and it holds for a VM that is forced off too.",
    otherwise: "After a crash, or when its host shuts down, it would have been started again.",
  },
  VM_CLOCK_SET: {
    weight: "detail",
    rule: "A guest's clock stops while it is paused. After Quorate has resumed it from a pause, its guest agent is asked to set the clock.",
    otherwise: "Without an agent, the clock would have stayed behind until the guest's time daemon steps it.",
  },
  VM_CLOCK_BEHIND: {
    weight: "notable",
    rule: "A guest's clock stops while it is paused. Only the QEMU guest agent lets Quorate set it afterwards.",
    otherwise:
      "With the agent in the guest, and its channel in the definition, the clock would have been set.",
  },
  VM_WAITS_FOR_BACKUP: {
    weight: "notable",
    rule: "A drain does not move a VM while libvirt runs a job or a block copy for it, or its file systems are frozen. A live migration would fail, and a restart would end the backup.",
    otherwise: "The VM would have been moved at once.",
  },
  VM_WAITS_FOR_ORDER: {
    weight: "notable",
    rule: "A VM starts only when the VMs in its `after` are ready, on whichever host, or after `after_timeout`.",
    otherwise: "It would not have waited for a VM that is stopped on purpose.",
  },
  VM_ORDER_TIMEOUT: {
    weight: "important",
    rule: "A VM waits for the VMs in its `after` for at most `after_timeout`.",
    otherwise: "If they had become ready earlier, it would have started then.",
  },
  VM_SHUTDOWN_WAITS: {
    weight: "notable",
    rule: "Of the VMs that are being shut down, each waits for those that name it in `after`, for at most their `after_timeout`.",
    otherwise:
      "It would not have waited for a VM that keeps running, or when its host's time to stop runs out.",
  },
  VM_START_QUEUED: {
    weight: "notable",
    rule: "At most `starts_per_node` guests boot at once on a host, the highest priority first. A guest boots until it is ready or its `probe_grace` is over.",
    otherwise: "Without `starts_per_node` all would have been started at once.",
  },
} as const satisfies DecisionTable;
