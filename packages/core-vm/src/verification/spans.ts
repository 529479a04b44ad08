import type { Span } from "@quorate/contracts";

export function bytesOf(spans: readonly Span[]): number {
  return spans.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Cuts a span into units. The last one may be shorter. */
export function* unitsOf({ volume, offset, bytes }: Span, unitBytes: number): Generator<Span> {
  for (let done = 0; done < bytes; done += unitBytes)
    yield { volume, offset: offset + done, bytes: Math.min(unitBytes, bytes - done) };
}

/** The span from the beginning of `first` to the end of `last`. */
export function spanning(first: Span, last: Span): Span {
  return { volume: first.volume, offset: first.offset, bytes: last.offset + last.bytes - first.offset };
}

/** Joins ascending spans that are at most `gapBytes` apart. */
export function joined(spans: readonly Span[], gapBytes = 0): Span[] {
  const result: Span[] = [];
  for (const span of spans) {
    const last = result.at(-1);
    if (last?.volume === span.volume && span.offset - last.offset - last.bytes <= gapBytes)
      result[result.length - 1] = spanning(last, span);
    else result.push(spanning(span, span));
  }
  return result;
}

/** Covers ascending spans by at most `count` spans, which must not be fewer than the volumes. */
export function covering(spans: readonly Span[], count: number): Span[] {
  let result = joined(spans);
  for (let gapBytes = 4096; result.length > count; gapBytes *= 2) result = joined(result, gapBytes);
  return result;
}
