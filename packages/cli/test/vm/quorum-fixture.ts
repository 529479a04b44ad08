/** The quorum as node 4 sees it. */
export function quorumStatus(leader: number | null) {
  const ref = { term: 1, version: 1, digest: "ab".repeat(32) };
  return {
    stampUs: Number(process.hrtime.bigint() / 1000n),
    node: 4,
    bootId: "0123456789abcdef",
    term: 1,
    role: leader === null ? ("suspended" as const) : ("master" as const),
    leader,
    masterLeaseEndUs: 0,
    nodeLeaseEndUs: 0,
    promise: null,
    view: { term: 1, number: 1, members: [] },
    out: false,
    amnesic: false,
    votes: { total: 3, quorum: 2, present: 3 },
    quorate: "yes" as const,
    fences: [],
    stored: ref,
    committed: ref,
    joint: false,
    disarmedUntil: null,
    readmit: [],
    problems: [],
    reason: { code: "MASTER" as const, message: "Master." },
  };
}
