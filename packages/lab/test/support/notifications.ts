/** Switches notifications on in a lab, and collects what the hosts send to a webhook in the client's network. */
import { z } from "zod";
import { killGroup } from "../../src/command.ts";
import { waitUntil } from "../../src/processes.ts";
import { LIMIT_MS, type ProductLab } from "../product-lab.ts";

const PORT = 8098;
/** A server that prints each posted body as a line. */
const RECEIVER = `require("http").createServer(async (request, response) => {
  console.log(String(Buffer.concat(await request.toArray())));
  response.end();
}).listen(${PORT}, process.argv[1], () => console.log("ready"));`;

export const NotificationSchema = z.object({
  id: z.string(),
  state: z.enum(["opened", "closed", "test"]),
  scope: z.enum(["cluster", "host"]),
  host: z.string(),
  title: z.string(),
  text: z.string(),
  codes: z.array(z.string()),
  vms: z.array(z.string()),
});
export type Notification = z.infer<typeof NotificationSchema>;

export interface Notifications {
  /** All messages so far, in order of arrival. */
  readonly received: readonly Notification[];
  /** Waits for a message with these fields. It may have arrived already. */
  first(fields: Partial<Pick<Notification, "id" | "state" | "scope">>, from?: number): Promise<Notification>;
  stop(): void;
}

/** Writes notify.conf on every host, with the webhook and then `moreReceivers`. It survives a power cut. */
export async function startNotifications(product: ProductLab, moreReceivers = ""): Promise<Notifications> {
  const { lab, ids } = product;
  const [address = ""] = lab.record().clientAddresses.join().split("/");
  const received: Notification[] = [];
  let isReady = false;
  const receiver = lab.follow("client", [process.execPath, "--eval", RECEIVER, address], (line) => {
    if (line === "ready") isReady = true;
    else received.push(NotificationSchema.parse(JSON.parse(line)));
  });
  const wait = async (what: string, condition: () => boolean | Promise<boolean>) => {
    // An opening message may wait half a minute for the VMs.
    if (!(await waitUntil(condition, 2 * LIMIT_MS, 100)))
      throw new Error(`no ${what}; received: ${JSON.stringify(received, null, 2)}`);
  };
  await wait("receiver", () => isReady);
  const file = Buffer.from(`webhook {\n  url: http://${address}:${PORT}/\n}\n${moreReceivers}`).toString(
    "base64",
  );
  for (const id of ids)
    await product.shell(id, `umask 077; echo ${file} | base64 -d > /etc/quorate/notify.conf`);
  for (const id of ids) {
    const hasState = async () =>
      (await lab.exec(id, ["test", "-e", "/var/lib/quorate/notify.state"])).code === 0;
    await wait(`notifier on host ${id}`, hasState);
  }
  return {
    received,
    async first(fields, from = 0) {
      const find = () =>
        received.slice(from).find((each) => JSON.stringify({ ...each, ...fields }) === JSON.stringify(each));
      await wait(`message with ${JSON.stringify(fields)}`, () => find() !== undefined);
      return NotificationSchema.parse(find());
    },
    stop: () => killGroup(receiver.pid),
  };
}
