import { expect, it } from 'vitest';
import { memoryChannels } from './memory-channels.ts';

const qemu = (major: number) => ({
  greeting: { version: { qemu: { major, minor: 0, micro: 0 } }, capabilities: [] },
});

it('uses a quarter of the cores, from two to eight channels', () => {
  const cores = [2, 8, 16, 32, 128];
  expect(cores.map((count) => memoryChannels(qemu(10), undefined, count))).toEqual([2, 2, 4, 8, 8]);
});

it('uses one connection before QEMU 10', () => {
  expect(memoryChannels(qemu(9), undefined, 64)).toBe(1);
});

it('uses no more channels than a bandwidth limit needs', () => {
  const limitsMib = [1, 256, 600, 10_000];
  expect(limitsMib.map((mib) => memoryChannels(qemu(10), mib * 1024 ** 2, 16))).toEqual([1, 1, 3, 4]);
});
