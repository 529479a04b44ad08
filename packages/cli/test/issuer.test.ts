import { issuerOf } from "@quorate/contracts";
import { expect, it } from "vitest";
import { commandText, issuer, person } from "@quorate/runtime";

it("formats a command for the shell, without path options and secrets", () => {
  const paths = ["--run-dir", "/a", "--state-dir=/b"];
  expect(commandText(["vm", "stop", ...paths, "it's"])).toBe(String.raw`quorate vm stop 'it'\''s'`);
  expect(commandText(["witness", "join", "SECRET", "--json"])).toBe("quorate witness join … --json");
  expect(commandText(["join", "--json", "SECRET"])).toBe("quorate join --json …");
  const hold = ["vm", "hold", "web", "--", "qemu-img", "--object", "secret,id=s,data=SECRET"];
  expect(commandText(hold)).toBe("quorate vm hold web -- qemu-img --object 'secret,id=s,data=…'");
  expect(commandText(["join", "SECRET"])).toBe("quorate join …");
  // "join" is also a valid name for a VM.
  expect(commandText(["vm", "stop", "join", "other"])).toBe("quorate vm stop join other");
});

it("is the user behind sudo, or the one on whose behalf the command runs", () => {
  expect(person({ SUDO_USER: "anna" })).toBe("anna");
  expect(person({ SUDO_USER: "root" })).toBe(person({}));
  const given = issuerOf({ user: "bob", host: "alpha", via: "console", command: "quorate arm" });
  expect(issuer({ SUDO_USER: "anna", QUORATE_ISSUER: JSON.stringify(given) })).toEqual(given);
  for (const broken of ["", "{", "{}", JSON.stringify({ ...given, user: "x".repeat(101) })])
    expect(issuer({ SUDO_USER: "anna", QUORATE_ISSUER: broken }).user).toBe("anna");
});
