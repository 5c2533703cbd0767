/** Returns a seeded pseudo-random generator for the range (0, 1), so that every run tests the same cases. */
export function seededRandom(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
}
