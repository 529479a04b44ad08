/**
 * The drill's part for virtual machines: they are under the product's care and answer, the host under one of them dies,
 * and what follows is told as it happens. When a start was ordered is the new master's word, that a guest runs is
 * libvirt's, and that it answers is seen from outside.
 */
import { QuorateError } from "@quorate/contracts";
import { z } from "zod";
import { type CaredVm, defineGuests, guestsOn, guestsServe } from "./guest/care.ts";
import type { Relocation } from "./guest/relocation.ts";
import { isRunningEvent } from "./watch/libvirt-watch.ts";
import type { VmWatchers } from "./guest/watchers.ts";
import type { Lab } from "./lab.ts";
import { ask } from "./question.ts";

export type VmFigures = ReturnType<Relocation["figures"]> & { double_starts: number };

const EffectiveSchema = z.object({ config: z.object({ machines: z.object({ relocateAfterMs: z.int() }) }) });

export type Tell = (atMs: number, text: string) => void;

const DEFINE_MS = 60_000;
const SERVE_MS = 120_000;
const ANSWER_MS = 60_000;

/** The nodes' events, which the drill tells anyway, have the view and the fence. */
const TOLD = new Set(["VM_WAITS_FOR_HOST", "VM_PLACED", "VM_STARTED"]);

/** Hands the guests over to the product, the first one on the master's host, and waits until all of them answer. */
export async function placeGuests(lab: Lab, watchers: VmWatchers, master: number, others: number[]) {
  await defineGuests(lab, master, [master, ...others], DEFINE_MS);
  const machines = await guestsServe(lab, watchers.guests, master, SERVE_MS);
  watchers.check();
  if (machines === null) throw stuck("the guests do not all come to run and answer");
  return machines;
}

/** The wait is part of every VM figure, so the result names it. It is read from a node, whose file may be the user's own. */
export async function readRelocateAfter(lab: Lab, node: number): Promise<{ relocate_after_ms: number }> {
  const command = [...lab.record().quorate, "config", "show", "--effective", "--json"];
  const shown = await ask(lab, node, command, EffectiveSchema);
  if (shown === null) throw stuck(`node-${node} does not show its configuration`);
  return { relocate_after_ms: shown.config.machines.relocateAfterMs };
}

/** From before the death on: what is decided about the host's guests, and what becomes of them. */
export function watchLostGuests(watchers: VmWatchers, oldHost: number, machines: CaredVm[], tell: Tell) {
  const lost = guestsOn(machines, oldHost);
  if (lost.length === 0) throw stuck(`no guest runs on node-${oldHost}`);
  const window = watchers.observe();
  const { relocation, end } = watchers.relocation(oldHost, lost, ({ guest, number, atMs }) =>
    tell(atMs, `${guest}: first answer to a client, number ${number}`),
  );
  const ends = [
    end,
    watchers.decisions.listen(({ host, atMs, code, message, facts: { vm } }) => {
      if (!TOLD.has(code) || host === oldHost || (typeof vm === "string" && !lost.includes(vm))) return;
      tell(atMs, `node-${host} decides: ${message}`);
    }),
    watchers.libvirt.listen((event) => {
      const { host, guest, atMs, what } = event;
      if (host === oldHost || !lost.includes(guest) || !isRunningEvent(event)) return;
      tell(atMs, `node-${host}: libvirt says of ${guest}: ${what}`);
    }),
  ];
  return {
    /** Resolves when every guest of that host answers again. */
    answered: async (diedAtMs: number) => {
      relocation.begin(diedAtMs);
      const isDone = await relocation.done(ANSWER_MS);
      if (!isDone) throw stuck(`not all guests of node-${oldHost} came back: ${relocation.missing()}`);
    },
    end: (): VmFigures => {
      for (const each of ends) each();
      const { doubleStarts } = window.verdict();
      window.close();
      for (const { guest, why } of doubleStarts) tell(Date.now(), `${guest} ran twice: ${why}`);
      return { ...relocation.figures(), double_starts: doubleStarts.length };
    },
  };
}

function stuck(what: string): QuorateError {
  return new QuorateError("SERVICE_FAILED", `drill: ${what}`, "The hosts' logs are below.");
}
