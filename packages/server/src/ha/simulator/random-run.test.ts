/** Tests random clusters with random faults (see random-run.ts). Set RYOKAN_HA_SEED to reproduce a run. */
import { it } from 'vitest';
import { randomRun } from './random-run.ts';

const first = Number(process.env.RYOKAN_HA_SEED ?? 1);
const count = Number(process.env.RYOKAN_HA_RUNS ?? (process.env.RYOKAN_HA_SEED ? 1 : 30));
const group = 10;

/** Seeds are tested in batches of ten, so that a long run shows its progress. */
const seeds = Array.from({ length: Math.ceil(count / group) }, (_one, index) => first + index * group);

it.each(seeds)(
  'never runs a guest twice or breaks a strict rule, and recovers all guests (seeds from %i)',
  async (from) => {
    for (let seed = from; seed < Math.min(from + group, first + count); seed++) await randomRun(seed);
  },
  60_000,
);

it.each([
  [1248, 'places a guest again whose node restarts before the guest has left it for its first start'],
  [4032, 'does not take the end of a start for the end of the move that was ordered meanwhile'],
  [6207, 'moves the whole group of a guest that has to make room'],
])('seed %i: %s', (seed) => randomRun(seed));
