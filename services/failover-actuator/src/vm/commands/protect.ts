import type { Issuer } from "@quorate/contracts";
import { refusalsToUnprotect, type VmsLoop } from "@quorate/core-vm";
import { monotonicUs } from "@quorate/runtime";

interface ProtectDeps {
  readonly vmLoop: Pick<VmsLoop, "host" | "toHost">;
}

/** Answers the request `machine-protection`. */
export function protect(
  { vmLoop }: ProtectDeps,
  request: { vms: string[]; protected: boolean; by?: Issuer | undefined },
) {
  const refused = request.protected ? [] : [...refusalsToUnprotect(vmLoop.host, request.vms, monotonicUs())];
  vmLoop.toHost({ kind: "protection", ...request, by: request.by ?? null });
  return { refused: refused.map(([vm, why]) => ({ vm, why })) };
}
