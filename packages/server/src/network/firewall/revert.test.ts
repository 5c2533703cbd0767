import { expect, test } from 'vitest';
import { revertDocumentChange } from './revert.ts';

const path = 'firewall/cluster.fw';
const rules = (...lines: string[]) => ['[RULES]', '', ...lines, ''].join('\n');
const before = rules('IN ACCEPT -p tcp -dport 22', 'IN ACCEPT -p tcp -dport 8006');
const after = rules('IN DROP', 'IN ACCEPT -p tcp -dport 22', 'IN ACCEPT -p tcp -dport 8006');

test('restores the previous text, or null for a new document, if there were no other changes', () => {
  expect(revertDocumentChange(after, { path, before, after })).toBe(before);
  expect(revertDocumentChange(after, { path, before: null, after })).toBeNull();
});

test.each([
  [
    'above',
    rules('IN ACCEPT -p icmp', 'IN DROP', 'IN ACCEPT -p tcp -dport 22', 'IN ACCEPT -p tcp -dport 8006'),
  ],
  [
    'below',
    rules('IN DROP', 'IN ACCEPT -p icmp', 'IN ACCEPT -p tcp -dport 22', 'IN ACCEPT -p tcp -dport 8006'),
  ],
  [
    'at the end',
    rules('IN DROP', 'IN ACCEPT -p tcp -dport 22', 'IN ACCEPT -p tcp -dport 8006', 'IN ACCEPT -p icmp'),
  ],
])('reverts the change and keeps an unrelated rule added %s', (_where, current) => {
  const text = revertDocumentChange(current, { path, before, after });
  expect(text).toBe(current.replace('IN DROP\n', ''));
});

test('returns undefined if the changed line was modified again', () => {
  const current = after.replace('IN DROP', 'IN DROP -source 192.0.2.1');
  expect(revertDocumentChange(current, { path, before, after })).toBeUndefined();
});

test('reverts two changes in either order', () => {
  const lines = Array.from({ length: 12 }, (_, i) => `IN ACCEPT -p tcp -dport ${i}`);
  for (let [first, second] = [0, 11]; first < second; first++, second--) {
    const afterFirst = lines.toSpliced(first, 0, 'IN DROP -source 192.0.2.1');
    const both = afterFirst.toSpliced(second + 1, 0, 'IN DROP -source 192.0.2.2');
    const changes = [
      { path, before: rules(...lines), after: rules(...afterFirst) },
      { path, before: rules(...afterFirst), after: rules(...both) },
    ];
    for (const order of [changes, changes.toReversed()]) {
      const rest = order.reduce(
        (text, change) => revertDocumentChange(text, change) ?? 'lost',
        rules(...both),
      );
      expect(rest).toBe(rules(...lines));
    }
  }
});
