import { describe, expect, it } from "vitest";
import { isStopCommand, isRestarting, unitOf } from "../src/stop-request.ts";

describe("interpreting a stop signal", () => {
  it("finds the systemd unit with cgroup v1 and v2", () => {
    expect(unitOf("0::/system.slice/quorate.service\n")).toBe("quorate.service");
    expect(unitOf("12:pids:/x.service\n1:name=systemd:/system.slice/quorate@b.service\n0::/\n")).toBe(
      "quorate@b.service",
    );
    expect(unitOf("0::/system.slice/quorate.service/inner\n")).toBe("quorate.service");
    expect(unitOf("9:name=systemd:/\n8:pids:/\n0::/system.slice/quorate.service\n")).toBe("quorate.service");
    // These are the control groups of a terminal and of a container.
    expect(unitOf("0::/user.slice/user-0.slice/session-3.scope\n")).toBeNull();
    expect(unitOf("0::/\n")).toBeNull();
  });

  it("recognises a systemctl command that stops this unit, or the whole host", () => {
    const asks = (...args: string[]) => isStopCommand(args, "quorate.service");
    expect(asks("/usr/bin/systemctl", "--quiet", "try-restart", "quorate")).toBe(true);
    expect(asks("systemctl", "stop", "nginx", "quorate.service")).toBe(true);
    expect(asks("systemctl", "isolate", "rescue.target")).toBe(true);
    expect(asks("systemctl", "stop", "nginx")).toBe(false);
    expect(asks("systemctl", "status", "quorate")).toBe(false);
    expect(asks("vi", "stop", "quorate")).toBe(false);
    expect(asks()).toBe(false);
  });

  it("detects a restart only while systemd has a restart job for exactly this unit", () => {
    const jobs = (type: string) =>
      `  871 nginx.service   restart running\n 1023 quorate.service ${type} running\n`;
    expect(isRestarting(jobs("restart"), "quorate.service")).toBe(true);
    expect(isRestarting(jobs("stop"), "quorate.service")).toBe(false);
    expect(isRestarting(jobs("restart"), "orate.service")).toBe(false);
    expect(isRestarting("", "quorate.service")).toBe(false);
    expect(isRestarting("No jobs running.\n", "quorate.service")).toBe(false);
  });
});
