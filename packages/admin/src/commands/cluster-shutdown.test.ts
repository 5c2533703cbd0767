import { expect, test } from 'vitest';
import { shutDownNodes } from './cluster-shutdown.ts';

test('powers off the other nodes and then fails with the name of an offline node', async () => {
  const poweredOff: string[] = [];
  const steps = {
    leaveHa: async () => true,
    stopGuests: async () => {},
    finish: async () => {},
    powerOff: async (node: string) => void poweredOff.push(node),
  };
  const members = [
    { type: 'node', name: 'pve1', online: 1, local: 1 },
    { type: 'node', name: 'pve2', online: 1 },
    { type: 'node', name: 'pve3', online: 0 },
  ];
  await expect(shutDownNodes(members, steps, () => {})).rejects.toThrow('may still run: pve3.');
  expect(poweredOff).toEqual(['pve2', 'pve1']);
  await shutDownNodes(members.slice(0, 2), steps);
});
