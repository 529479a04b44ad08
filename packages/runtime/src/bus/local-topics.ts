import {
  VoterStateMessageSchema,
  BridgesMessageSchema,
  ConfigMessageSchema,
  GrantMessageSchema,
  HeardMessageSchema,
  HeardShortMessageSchema,
  type LocalTopic,
  PeersMessageSchema,
  QuorumMessageSchema,
  ReportMessageSchema,
  StoredMessageSchema,
  WithdrawMessageSchema,
} from "@quorate/contracts";
import type { z } from "zod";

/** The message schema of each local topic. */
export const LOCAL_SCHEMAS = {
  ballot: VoterStateMessageSchema,
  bridges: BridgesMessageSchema,
  withdraw: WithdrawMessageSchema,
  heard: HeardMessageSchema,
  "heard-short": HeardShortMessageSchema,
  peers: PeersMessageSchema,
  grant: GrantMessageSchema,
  report: ReportMessageSchema,
  stored: StoredMessageSchema,
  config: ConfigMessageSchema,
  quorum: QuorumMessageSchema,
} as const satisfies Record<LocalTopic, z.ZodType>;

export type LocalMessage<Topic extends LocalTopic> = z.output<(typeof LOCAL_SCHEMAS)[Topic]>;
