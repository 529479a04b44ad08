import { receiveMessageOnPort } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { ExtensionLink } from "../src/extension/link.ts";

const grant = { stampUs: 1, term: 1 };
const extendable = { tokenUs: 1000, grant, openUntilUs: 900, openings: ["a"] };

function connected() {
  const link = new ExtensionLink<string>();
  link.gateOptions.onRenewed((keys) => ({ permitSet: "permits", sets: [{ set: "leases", keys }] }));
  const connect = () => {
    const port = link.connect();
    onTestFinished(() => port.close());
    return port;
  };
  return { link, connect, thread: connect() };
}

test("the thread can read each change at once, and is not woken for a newer grant alone", () => {
  const { link, thread } = connected();
  link.allow(extendable);
  link.allow({ ...extendable, grant: { ...grant, stampUs: 2 } });
  link.allow(null);
  expect(receiveMessageOnPort(thread)?.message).toMatchObject({
    grant,
    elements: { sets: [{ keys: ["a"] }] },
  });
  expect(receiveMessageOnPort(thread)).toEqual({ message: null });
  expect(receiveMessageOnPort(thread)).toBeUndefined();
});

test("the announcements of a thread that has failed still reach the core, and its successor is told what it may extend", () => {
  const { link, connect, thread } = connected();
  link.allow(extendable);
  const announcement = { grant: { leaseEndUs: 1200 }, openings: ["a"], isConfirmed: false };
  thread.postMessage(announcement, []);
  thread.close();
  const successor = connect();
  expect(link.gateOptions.extendedUntilUs()).toBe(1200);
  expect([link.take(), link.take()]).toEqual([[announcement], []]);
  link.allow(extendable);
  expect(receiveMessageOnPort(successor)?.message).toMatchObject(extendable);
});
