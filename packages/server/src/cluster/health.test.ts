import { expect, test } from 'vitest';
import { votesCheck } from './health.ts';
import type { Members } from './members-document.ts';

test.each([
  [1, false, [], []],
  [2, false, [], ['warning single-vote']],
  [2, true, [], []],
  [2, true, ['witness'], ['warning votes-missing']],
  [3, false, ['n1', 'n2'], ['danger votes-missing']],
])('rates %i nodes, witness %s, missing %j', async (count, hasWitness, missing, expected) => {
  const members = {
    nodes: Object.fromEntries(Array.from({ length: count }, (_, id) => [`n${id}`, { id }])),
    ...(hasWitness ? { witness: { name: 'witness' } } : {}),
  } as unknown as Members;
  const check = votesCheck(
    () => members,
    async () => missing,
  );
  expect((await check.run()).map(({ severity, id }) => `${severity} ${id}`)).toEqual(expected);
});
