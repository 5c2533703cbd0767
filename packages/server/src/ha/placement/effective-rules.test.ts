import { expect, it } from 'vitest';
import { parseRules } from '../rules.ts';
import { effectiveRules } from './effective-rules.ts';

const nodes = ['n1', 'n2', 'n3'];
const check = (...rules: string[]) => effectiveRules(parseRules(rules.join('\n')), nodes);
const apart = (id: string, resources: string) =>
  `resource-affinity: ${id}\n\tresources ${resources}\n\taffinity negative\n`;
const together = (id: string, resources: string) =>
  `resource-affinity: ${id}\n\tresources ${resources}\n\taffinity positive\n`;
const on = (id: string, resources: string, where: string, strict = 1) =>
  `node-affinity: ${id}\n\tresources ${resources}\n\tnodes ${where}\n\tstrict ${strict}\n`;

it('merges positive rules that share a resource and applies negative rules to the whole group', () => {
  const rules = check(together('a', 'vm:1,vm:2'), together('b', 'vm:2,vm:3'), apart('c', 'vm:1,vm:4'));
  expect(rules.groups.get('vm:1')).toEqual(['vm:1', 'vm:2', 'vm:3']);
  expect(rules.opponents.get('vm:3')).toEqual(new Set(['vm:4']));
  expect(rules.opponents.get('vm:4')).toEqual(new Set(['vm:1', 'vm:2', 'vm:3']));
  expect(rules.problems.size).toBe(0);
});

it.each([
  ['two rules for the nodes of one resource', [on('a', 'vm:1', 'n1'), on('b', 'vm:1,vm:2', 'n2')]],
  ['together and apart', [together('a', 'vm:1,vm:2'), apart('b', 'vm:1,vm:2')]],
  [
    'apart within a merged group',
    [together('a', 'vm:1,vm:2'), together('b', 'vm:2,vm:3'), apart('c', 'vm:1,vm:3')],
  ],
])('drops all conflicting rules: %s', (_what, texts) => {
  const rules = check(...texts);
  expect(rules.problems.size).toBe(texts.length);
  expect([rules.nodeRules.size, rules.groups.size, rules.opponents.size]).toEqual([0, 0, 0]);
});

it('drops rules that the nodes cannot satisfy and reports the reason', () => {
  const tooMany = check(apart('a', 'vm:1,vm:2,vm:3,vm:4'));
  expect(String(tooMany.problems.get('a'))).toContain('only 3 nodes');
  const narrow = check(on('n', 'vm:1,vm:2', 'n1'), apart('a', 'vm:1,vm:2'));
  expect([...narrow.problems.keys()]).toEqual(['a']);
  expect(narrow.nodeRules.size).toBe(2);
});
