/** What each role of the console may do. The server enforces it, and the page offers no more. */

export const CONSOLE_ROLES = ["viewer", "vm-operator", "operator"] as const;
export type ConsoleRole = (typeof CONSOLE_ROLES)[number];

/** None of these takes a field that changes a definition, a rule or a host. */
const VM_OPERATOR_ACTIONS: readonly string[] = ["vm.start", "vm.stop", "vm.restart", "vm.move"];

export function mayRun(role: ConsoleRole, action: string): boolean {
  return role === "operator" || (role === "vm-operator" && VM_OPERATOR_ACTIONS.includes(action));
}

/** Whether the role may run any action, and use screens. */
export function mayOperateVms(role: ConsoleRole): boolean {
  return role === "operator" || role === "vm-operator";
}

/** Each text continues a sentence that begins with the user's name. */
export const ROLE_RIGHTS: Readonly<Record<ConsoleRole, string>> = {
  viewer: "may only look, not change anything or see a VM's screen",
  "vm-operator": "may only start, stop, restart and move VMs, and use their screens",
  operator: "may change everything, like root",
};
