import { expect, test } from 'vitest';
import { judgeReports } from './probe.ts';

const report = (node: string, size: number) => [
  { vnet: 'net', zone: 'lan', transport: 'vlan', mtu: 1500, received: size ? [{ node, size }] : [] },
];
const judge = (size: number) =>
  judgeReports(new Map(Object.entries({ a: report('b', 1500), b: report('a', size) }))).faults.map(
    ({ id, remedy }) => `${id}: ${remedy}`,
  );

test('distinguishes a small MTU from a missing VLAN, even if only one direction fails', () => {
  expect(judge(1500)).toEqual([]);
  expect(judge(100).join()).toMatch(/^sdn-mtu-lan-a-b: Lower the MTU/);
  expect(judge(0).join()).toMatch(/^sdn-unreachable-lan-a-b: The switch/);
});
