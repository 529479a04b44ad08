/** Input for the property tests of parsers that strangers can reach. */
import * as fc from "fast-check";

/**
 * Random bytes, or one of the samples with up to three places overwritten, inserted or cut out. Random bytes alone would
 * rarely get past a parser's first check. The result is never a sample.
 */
export function malformed(...samples: readonly (Buffer | string)[]): fc.Arbitrary<Buffer> {
  const valid = samples.map((sample) => Buffer.from(sample));
  const change = fc.tuple(fc.noBias(fc.nat()), fc.nat(4), fc.uint8Array({ maxLength: 4 }));
  const changed = fc
    .tuple(fc.constantFrom(...valid), fc.array(change, { minLength: 1, maxLength: 3 }), fc.boolean())
    .map(([sample, changes, keepsLength]) =>
      changes.reduce((bytes: Buffer, [place, cut, added]) => {
        const at = place % (bytes.length + 1);
        const rest = bytes.subarray(at + (keepsLength ? added.length : cut));
        return Buffer.concat([bytes.subarray(0, at), added, rest]);
      }, sample),
    );
  const truncated = fc
    .tuple(fc.constantFrom(...valid), fc.noBias(fc.nat()))
    .map(([sample, length]) => sample.subarray(0, length % sample.length));
  const random = fc.uint8Array({ maxLength: 300, size: "max" }).map((bytes) => Buffer.from(bytes));
  return fc
    .oneof({ arbitrary: changed, weight: 6 }, truncated, random)
    .filter((bytes) => !valid.some((sample) => sample.equals(bytes)));
}
