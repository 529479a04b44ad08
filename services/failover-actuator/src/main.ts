import { runService } from "@quorate/runtime";
import { runFailoverActuator, STOP_LIMIT_MS } from "./app.ts";
import { runRemoveGates } from "./remove-gates.ts";
import { runLoadGates } from "./vm/gates/load-gates.ts";
import { warmUpStart } from "./warm-up.ts";

const [, , first, ...rest] = process.argv;
if (first === "load-gates") await runLoadGates(rest);
else if (first === "remove-gates") await runRemoveGates();
else {
  const options = { stopLimitMs: STOP_LIMIT_MS, warmUp: warmUpStart };
  await runService("failover-actuator", runFailoverActuator, options);
}
