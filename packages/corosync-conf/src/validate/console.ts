import { type ClusterConfig, CONSOLE_ROLES, type ConsoleConfig, type ConsoleToken } from "@quorate/contracts";
import type { ConfSection } from "../syntax/document.ts";
import { sectionsNamed } from "../syntax/document.ts";
import { tokenSections } from "../token-sections.ts";
import type { Findings } from "./findings.ts";
import { TypedSection } from "./typed-section.ts";

/** The console's default port. */
const PORT = 7443;

/** Reads the `console` section. The default port depends on whether there is a managed service. */
export function readConsole(
  root: ConfSection,
  { managedService, ihttpdPorts }: Pick<ClusterConfig, "managedService" | "ihttpdPorts">,
  findings: Findings,
): ConsoleConfig {
  const sections = sectionsNamed(root, "console");
  const typed = new TypedSection("console", sections, findings, root);
  const given = typed.integer("port");
  const isFree = managedService.kind === "none";
  const port = given?.value ?? (isFree ? (ihttpdPorts[0] ?? PORT) : 0);
  if (!isFree && port !== 0 && ihttpdPorts.includes(port)) {
    const what = `the managed service and the console have the same port ${port}`;
    findings.error(given?.position ?? typed.position, what, "write another port, 7443 for example");
  }
  const tokens = sections.flatMap(tokenSections).flatMap((section): ConsoleToken[] => {
    const token = new TypedSection(`console.${section.name}`, [section], findings, section);
    const [name, fingerprint] = [token.string("name"), token.string("fingerprint")];
    for (const key of ["name", "fingerprint"]) {
      if (token.isWritten(key)) continue;
      findings.error(
        section,
        `the token has no ${key}`,
        "delete it, and create a new one: quorate token create NAME",
      );
    }
    if (name === undefined || fingerprint === undefined) return [];
    const role = CONSOLE_ROLES.find((each) => each === token.stringOrDefault("role").value) ?? "viewer";
    const expires = token.isWritten("expires") ? token.string("expires")?.value : undefined;
    return [
      {
        name: name.value,
        role,
        fingerprint: fingerprint.value,
        ...(expires === undefined ? {} : { expires }),
      },
    ];
  });
  return { port, tokens };
}
