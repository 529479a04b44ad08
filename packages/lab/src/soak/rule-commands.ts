/** The soak test's commands for the rules of VMs. None may keep a VM down for long, or move one later. */
import { guestOf } from "../guest/guests.ts";

const urlOf = (guest: string) => `http://${guestOf(Number(guest.slice("vm".length))).address}/`;

function probeCommand(vm: string, guest: string): string {
  const probe = `--probe ${urlOf(guest)} --probe-timeout 10s --ready-after default`;
  return `quorate vm policy ${vm} ${probe} --on-failure restart --max-restarts 99`;
}

/** The second `--after` of a pair would be a cycle, and is refused. */
export function ruleCommands(vm: string, guest: string, other: string, host: number): string[] {
  return [
    probeCommand(vm, guest),
    `quorate vm policy ${vm} --probe none --ready-after 2s`,
    `quorate vm policy ${vm} --after ${other} --after-timeout 15s`,
    `quorate vm policy ${vm} --after none --prefer default`,
    `quorate vm policy ${vm} --prefer ${host}`,
    `quorate group add apart ${vm} ${other} --soft`,
    `quorate group add together ${vm} ${other} --soft`,
    `quorate group remove ${vm} ${other}`,
    "quorate config set machines.starts_per_node=1",
  ];
}

/** It ends when Quorate has noticed the hang, so that the checks do not take the guest's last answer for a sign of life. */
export function hangCommand(vm: string, guest: string): string {
  const until = (health: string) =>
    `until quorate vm show ${vm} | grep -Eq "^health +(${health})"; do sleep 0.5; done`;
  const hang = `(curl -s ${urlOf(guest)}hang; true)`;
  return [probeCommand(vm, guest), until("ready"), hang, until("not ready|failed|booting")].join(" && ");
}
