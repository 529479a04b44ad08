import type { RevisionTools } from "./revisions.ts";

/** One call that a step made to its tools, and the result. */
export type ToolAnswer = readonly [question: keyof RevisionTools, answer: unknown];

/**
 * Tools that record their results. The results depend on this host's table of names, so they are part of a step's
 * input. With them the step can be replayed on another host.
 */
export class RecordedTools implements RevisionTools {
  readonly #tools: RevisionTools;
  #answers: ToolAnswer[] = [];

  constructor(tools: RevisionTools) {
    this.#tools = tools;
  }

  /** Starts a new list, to which the following results are appended. */
  begin(): readonly ToolAnswer[] {
    this.#answers = [];
    return this.#answers;
  }

  digest(text: string): string {
    return this.#note("digest", this.#tools.digest(text));
  }

  read(text: string, fileName: string): ReturnType<RevisionTools["read"]> {
    return this.#note("read", this.#tools.read(text, fileName));
  }

  withVersion(text: string, version: number): ReturnType<RevisionTools["withVersion"]> {
    return this.#note("withVersion", this.#tools.withVersion(text, version));
  }

  swapPrioWithHighest(text: string, node: number): ReturnType<RevisionTools["swapPrioWithHighest"]> {
    return this.#note("swapPrioWithHighest", this.#tools.swapPrioWithHighest(text, node));
  }

  #note<Answer>(question: keyof RevisionTools, answer: Answer): Answer {
    this.#answers.push([question, answer]);
    return answer;
  }
}

/** Tools that return the recorded results in order. They throw when a call does not match the recording. */
export function replayTools(answers: readonly ToolAnswer[]): RevisionTools {
  let next = 0;
  const answer = (question: keyof RevisionTools) => {
    const noted = answers[next];
    next += 1;
    if (noted?.[0] === question) return noted[1];
    throw new Error(
      `asked its tools for ${question}; when it was recorded it asked for ${noted?.[0] ?? "nothing"}`,
    );
  };
  return {
    digest: () => answer("digest") as string,
    read: () => answer("read") as ReturnType<RevisionTools["read"]>,
    withVersion: () => answer("withVersion") as ReturnType<RevisionTools["withVersion"]>,
    swapPrioWithHighest: () =>
      answer("swapPrioWithHighest") as ReturnType<RevisionTools["swapPrioWithHighest"]>,
  };
}
