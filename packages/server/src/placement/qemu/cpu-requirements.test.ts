import { expect, test } from 'vitest';
import { flagsOfCpu } from '../../guests/qemu/command-line/cpu-flags.ts';
import { comparableFlags } from './cpu-requirements.ts';

test('does not require topoext of the target node for an EPYC type', async () => {
  const all = await flagsOfCpu('EPYC-Rome', 'tcg');
  expect(all).toContain('topoext');
  expect(await comparableFlags('EPYC-Rome', 'tcg')).toEqual(all.filter((flag) => flag !== 'topoext'));
}, 60_000);
