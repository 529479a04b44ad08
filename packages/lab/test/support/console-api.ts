/** Validates a running node's API responses against the OpenAPI document that it serves. */
import { Ajv2020 } from "ajv/dist/2020.js";
import type { ProductLab } from "../product-lab.ts";

const BASE = "http://127.0.0.1:7405";

interface Document {
  paths: Record<string, { get?: { responses: Record<string, unknown> } }>;
}

/** Returns each GET path with its status code and its schema errors, or null if it has none. */
export async function apiAnswers(product: ProductLab, host: number): Promise<[string, string, unknown][]> {
  const document = JSON.parse(await product.shell(host, `curl -s ${BASE}/openapi.json`)) as Document;
  const ajv = new Ajv2020({ strict: false, validateFormats: false });
  ajv.addSchema(document, "api");
  const ask = async (question: string) => {
    const output = await product.shell(host, `curl -s -w '\\n%{http_code}' '${BASE}/api/v1${question}'`);
    const end = output.lastIndexOf("\n");
    return { code: output.slice(end + 1).trim(), body: JSON.parse(output.slice(0, end)) as unknown };
  };
  const [{ ref }] = (await ask("/config/log")).body as [{ ref: { digest: string } }];
  const queries: Record<string, string> = {
    "/plan": "?if=node%204%20down",
    "/vm": "?name=vm1",
    "/vm/history": "?name=vm1",
    "/config/version": `?digest=${ref.digest}`,
    "/actions": "?action=node.drain&node=4&for=2h",
  };
  const found: [string, string, unknown][] = [];
  for (const [path, { get }] of Object.entries(document.paths)) {
    if (get === undefined || path === "/stream") continue;
    const { code, body } = await ask(`${path}${queries[path] ?? ""}`);
    const place = `/paths/${path.replaceAll("/", "~1")}/get/responses/${code}/content/application~1json/schema`;
    const check = ajv.getSchema(`api#${place}`);
    found.push([
      path,
      code,
      check === undefined ? "no such answer" : check(body) === true ? null : check.errors,
    ]);
  }
  return found;
}
