import type { NodeId } from "@quorate/contracts";
import { beforeEach, expect, it } from "vitest";
import { type Heartbeat, type MembershipInput, MembershipLoop, type MembershipDeps } from "../src/index.ts";
import { NO_SHORT_FORM, voterStateOf, bootOf, configOf, T } from "./world.ts";

let nowUs: number;
/** The callbacks that wait for the sockets to be read. */
let reading: ((untilUs: number) => void)[];

/** A loop with the inputs of its core, its newest heartbeat, and its timer. */
class Member {
  readonly given: { nowUs: number; input: MembershipInput }[] = [];
  readonly loop: MembershipLoop;
  heartbeat: Heartbeat | null = null;
  wake: () => void = () => undefined;
  wakeAtUs = 0;
  private counter = 0;
  private readonly node: NodeId;

  constructor(node: NodeId) {
    this.node = node;
    const deps: MembershipDeps = {
      recorder: {
        run: (_state, input, step) => {
          this.given.push(input);
          return step();
        },
      },
      nowUs: () => nowUs,
      wakeAfter: (delayUs, wake) => {
        this.wakeAtUs = nowUs + delayUs;
        this.wake = wake;
      },
      whenRead: (answer) => reading.push(answer),
      persist: () => undefined,
      retryPersist: () => undefined,
      send: (heartbeat) => {
        this.heartbeat = heartbeat;
      },
      probe: () => undefined,
      perform: () => undefined,
      logDecision: () => undefined,
    };
    const start = { self: node, bootId: bootOf(node), incarnation: 1, config: configOf(node, [1, 2]), nowUs };
    this.loop = new MembershipLoop(start, deps);
    this.loop.start();
  }

  hear(other: Member): void {
    if (other.heartbeat === null) throw new Error("nothing was said yet");
    const envelope = { node: other.node, incarnation: 1, ring: 0, counter: ++this.counter };
    this.loop.heartbeat(envelope, other.heartbeat, nowUs);
  }

  vote(): void {
    this.loop.input({
      kind: "ballot",
      short: NO_SHORT_FORM,
      stampUs: nowUs,
      ballot: voterStateOf(this.node, nowUs),
    });
  }

  get ticks(): number[] {
    return this.given.filter(({ input }) => input.kind === "tick").map((each) => each.nowUs);
  }
}

beforeEach(() => {
  nowUs = 10 * T;
  reading = [];
});

it("ticks with the time up to which its sockets were read", () => {
  const one = new Member(1);
  const readUntilUs = nowUs + T / 10;
  nowUs += 3 * T;
  one.wake();
  expect(one.ticks).toEqual([]);
  for (const answer of reading) answer(readUntilUs);
  expect(one.ticks).toEqual([readUntilUs]);
});

it("ticks after sending a voter state, once for several", () => {
  const one = new Member(1);
  nowUs += T / 20;
  one.vote();
  expect(reading).toHaveLength(0);
  nowUs += T / 10;
  one.vote();
  expect(reading).toHaveLength(1);
  one.vote();
  one.wake();
  expect(reading).toHaveLength(1);
});

it("needs no timer wake-up between voter states at rest", () => {
  const [master, follower] = [new Member(1), new Member(2)];
  const thenRead = (act: () => void) => {
    act();
    for (const answer of reading.splice(0)) answer(nowUs);
  };
  const wokenAtUs: number[] = [];
  for (const endUs = nowUs + 5 * T; nowUs < endUs; nowUs += T / 100) {
    for (const member of [master, follower].filter(({ wakeAtUs }) => wakeAtUs <= nowUs)) {
      wokenAtUs.push(nowUs);
      thenRead(member.wake);
    }
    if (nowUs % (T / 4) !== 0) continue;
    thenRead(() => master.vote());
    thenRead(() => follower.hear(master));
    thenRead(() => follower.vote());
    thenRead(() => master.hear(follower));
  }
  expect(wokenAtUs.filter((atUs) => atUs > nowUs - 3 * T)).toEqual([]);
});

it("reads its sockets before it applies the timeouts of a new token", () => {
  const one = new Member(1);
  one.loop.configure({ ...configOf(1, [1, 2]), timing: { ...configOf(1, [1, 2]).timing, tokenUs: T / 2 } });
  expect(one.ticks).toEqual([]);
  expect(reading).toHaveLength(1);
});

it("stops ticking once it has left", () => {
  const one = new Member(1);
  one.wake();
  one.loop.leave();
  for (const answer of reading) answer(nowUs);
  expect(one.ticks).toEqual([]);
});
