/** Seeded damage for the fuzz tests of this module. */
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';

/** Yields copies of `sample` in which a few bytes are replaced, repeated or removed. */
export function* mutationsOf(sample: Buffer, count: number): Generator<Buffer> {
  const random = seededRandom(sample.length + 1);
  const below = (limit: number) => Math.floor(random() * limit);
  for (let round = 0; round < count; round++) {
    let bytes = sample;
    for (let edits = 1 + below(4); edits > 0; edits--) {
      const [at, from] = [below(bytes.length), below(bytes.length)];
      const inserted = below(2) ? Buffer.of(below(256)) : bytes.subarray(from, from + below(20));
      bytes = Buffer.concat([
        bytes.subarray(0, at),
        inserted,
        bytes.subarray(at + (below(4) ? 1 : below(60))),
      ]);
    }
    yield bytes;
  }
}
