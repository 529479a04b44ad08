import type { FaultAction } from "../schedule.ts";
import { drawLengthUs, drawNode, sorted } from "./draw.ts";
import type { Generator, GeneratorInput } from "./generator.ts";
import { directed } from "./directed.ts";
import { mixed } from "./mixed.ts";
import { withWait } from "./relocate-after.ts";
import { VMS } from "./rounds.ts";

const MOVE_TOKENS = 2;

/** Draws VM actions to add to another schedule: live migrations, exits, pauses and lost storage. */
function vmActions(input: GeneratorInput): FaultAction[] {
  const { random, tokenUs, faultUs, cluster } = input;
  const actions: FaultAction[] = [];
  let atUs = 3 * tokenUs;
  for (let round = 0; atUs < faultUs - tokenUs; round += 1) {
    const vm = random.pick(VMS);
    const kind = random.pick([
      "vm-move",
      "vm-move",
      "vm-move",
      "vm-end",
      "vm-pause",
      "storage-gone",
    ] as const);
    if (kind === "vm-move") actions.push({ atUs, kind, vm, to: random.pick(cluster.nodes).id });
    else if (kind === "vm-end") actions.push({ atUs, kind, vm });
    else if (kind === "vm-pause") actions.push({ atUs, kind, vm, forUs: drawLengthUs(random, 4 * tokenUs) });
    else {
      const node = random.chance(0.2) ? ("all" as const) : drawNode(input, `s${round}`);
      actions.push({ atUs, kind, node, forUs: drawLengthUs(random, 2 * tokenUs) });
    }
    atUs += Math.round(tokenUs * MOVE_TOKENS * 2 * random.next());
  }
  return actions;
}

/** Adds operator commands that unprotect VMs and protect them again at random times. */
function withProtection(base: Generator): Generator {
  return {
    ...base,
    name: `${base.name}-unprotected`,
    about: `${base.about}, and are left unprotected`,
    generate(input) {
      const { random, tokenUs, faultUs } = input;
      const schedule = base.generate(input);
      const own: FaultAction[] = [];
      for (let atUs = 3 * tokenUs; atUs < faultUs; atUs += Math.round(2 * tokenUs * random.next())) {
        const vm = random.pick(VMS);
        own.push({ atUs, kind: "vm-protection", vm, protected: random.chance(0.4) });
      }
      // Node removals are dropped. An unprotected VM of a removed node would correctly wait for ever, because no
      // operator here confirms that the node is off.
      const others = schedule.actions.filter(({ kind }) => kind !== "remove-node");
      return { ...schedule, actions: sorted([...others, ...own]) };
    },
  };
}

export function withVms(base: Generator): Generator {
  return {
    ...base,
    name: `machines-${base.name}`,
    about: `${base.about}; with virtual machines that move, end and lose their storage`,
    weight: 0,
    generate(input) {
      const schedule = base.generate(input);
      const own = vmActions(input);
      const others = schedule.actions.map((action): FaultAction => {
        const isBackSoon = action.kind === "drain" && input.random.chance(0.5);
        return isBackSoon ? { ...action, keepsVms: true } : action;
      });
      const actions = sorted([...others, ...own]);
      return { ...schedule, machines: VMS.length, actions };
    },
  };
}

const BASES = [
  "freeze-near-cut",
  "restart-near-cut",
  "reboot-near-cut",
  "trap-near-cut",
  "slow-orders-near-cut",
  "token-change-near-cut",
];

/** These run only when named, so that they do not change which generator a seed draws. */
export const vmGenerators: readonly Generator[] = [
  withVms(mixed),
  withProtection(withVms(mixed)),
  withWait(withVms(mixed), 4),
  ...directed.filter(({ name }) => BASES.includes(name)).map(withVms),
];
