import { clusterFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { expect, it } from 'vitest';
import { entries, parseDocument } from '../network/firewall/document.ts';
import { addRule, changeRule, removeRule } from '../network/firewall/edit/rules.ts';
import { revertRules } from './firewall-rules.ts';

const methods = clusterFirewall.rules;
/** Each character is a rule with that comment. */
const linesOf = (rules: string) => [...rules].map((comment) => `IN ACCEPT # ${comment}`);

/** Applies the requests with the code of the API, which checks their digests. */
function undo(before: string, after: string, current: string): string {
  const document = parseDocument(['[RULES]', ...linesOf(current)].join('\n'));
  const [list, names] = [{ kind: 'rules', owner: 'cluster' } as const, { dc: document }];
  const requests = revertRules(
    { methods, params: {}, label: 'the list' },
    linesOf(before),
    linesOf(after),
    linesOf(current),
  );
  for (const { method, params } of requests) {
    const fields = { ...params, ...('enable' in params ? { enable: Number(params.enable) } : {}) };
    if (method === methods.create) addRule(document, list, fields, names);
    else if (method === methods.update) changeRule(document, list, Number(params.pos), fields, names);
    else removeRule(document, list, Number(params.pos), String(params.digest));
  }
  return entries(document, 'rules')
    .map(({ enable, comment }) => (enable ? comment : '-'))
    .join('');
}

it.each([
  ['removes an added rule below a newer one', 'ab', 'xab', 'yxab', 'yab'],
  ['removes one of two equal rules', 'ab', 'aab', 'aab', 'ab'],
  ['removes an added rule that has moved', 'ab', 'xab', 'abx', 'ab'],
  ['inserts a removed rule below a newer one', 'abc', 'bc', 'ybc', 'yabc'],
  ['inserts a removed rule in front of its edited successor', 'abc', 'ac', 'yaC', 'yabC'],
  ['inserts a removed rule whose successor is gone', 'abcd', 'acd', 'ad', 'abd'],
  ['inserts a removed rule at the end', 'abc', 'ab', 'yab', 'yabc'],
  ['does not insert a rule that has been added again', 'abc', 'ac', 'bac', 'bac'],
  ['reverts an edit next to another edit', 'abc', 'aBc', 'AByc', 'Abyc'],
  ['reverts a move', 'abcd', 'bcda', 'ybcda', 'yabcd'],
])('%s', (_title, before, after, current, expected) => {
  expect(undo(before, after, current)).toBe(expected);
});

it('reverts every move in a list', () => {
  for (let from = 0; from < 5; from++)
    for (let to = 0; to < 5; to++) {
      const moved = [...'abcde'];
      moved.splice(to, 0, ...moved.splice(from, 1));
      expect(undo('abcde', moved.join(''), `y${moved.join('')}`)).toBe('yabcde');
    }
});

it.each([
  ['an added rule that has been edited', 'ab', 'xab', 'Xab'],
  ['an edit of a rule that has been edited again', 'abc', 'aBc', 'axc'],
  ['an edit of a rule that has been removed', 'abc', 'aBc', 'ac'],
])('refuses to revert %s', (_title, before, after, current) => {
  expect(() => undo(before, after, current)).toThrow('the list has changed since');
});
