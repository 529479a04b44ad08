/**
 * How much a decision matters.
 * - `detail`: an intermediate step. The journal drops these first.
 * - `notable`: something happened to this node or to a peer.
 * - `important`: a change in which node is master, may serve or was removed.
 */
export type DecisionWeight = "detail" | "notable" | "important";

export interface DecisionRule {
  weight: DecisionWeight;
  /**
   * `quorate why` leads an incident with the decision that ranks highest here. Without a rank, or below 45, it never
   * leads.
   */
  headline?: number;
  /**
   * Full sentences for an administrator who knows high availability but not docs/protocol.md. They contain no
   * invariants, no formulas and no terms that only the code uses.
   */
  rule: string;
  /** A full sentence about what would have led to another outcome. It is printed after the label "Otherwise". */
  otherwise: string;
}

export type DecisionTable = Readonly<Record<string, DecisionRule>>;
