import { runService } from "@quorate/runtime";
import { runFailoverActuator, STOP_LIMIT_MS } from "./app.ts";
import { runLoadGates } from "./machines/load-gates.ts";
import { warmUpStart } from "./rehearse-start.ts";

const [, , first, ...rest] = process.argv;
if (first === "load-gates") await runLoadGates(rest);
else {
  const options = { stopLimitMs: STOP_LIMIT_MS, warmUp: warmUpStart };
  await runService("failover-actuator", runFailoverActuator, options);
}
