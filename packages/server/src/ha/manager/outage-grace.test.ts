import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it } from 'vitest';
import type { ManagerEnv } from '../env.ts';
import { OutageGrace } from './outage-grace.ts';

it('waits before it uses a replica after an outage that only the heartbeats have noticed', () => {
  let state = { time: 0, online: true, fenceGrace: 0 };
  const env = partial<ManagerEnv>({
    hasQuorum: () => true,
    now: () => state.time,
    date: () => state.time,
    nodes: () => [{ name: 'node3', online: state.online }],
    fenceGrace: () => state.fenceGrace,
    isFenced: () => true,
    hasLeftCleanly: () => false,
    replicaAge: () => 600,
    configuration: () => partial<ReturnType<ManagerEnv['configuration']>>({}),
  });
  const grace = new OutageGrace(env, 120);
  grace.observe();
  state = { time: 20, online: false, fenceGrace: 120 };
  grace.observe();
  state = { time: 150, online: false, fenceGrace: 0 };
  grace.observe();
  expect(grace.waitsUntil('vm:100', 'node3')).toBe(320);
});
