/** Tests the health warning for matchers whose rules no notification can satisfy. */
import { expect, test } from 'vitest';
import { notificationTargetsCheck } from './health.ts';
import { notificationTestbed } from './testing/notification-testbed.ts';

async function findingsFor(rules: Record<string, unknown>) {
  const bed = await notificationTestbed();
  await bed.add('matcher', 'problems', { target: ['mail-to-root'], ...rules });
  const findings = await notificationTargetsCheck(bed.store).run();
  return findings.filter(({ id }) => id === 'notification-matcher-problems');
}

const severity = (name: string) => ({ match: { type: 'severity', severities: [name] } });
const expression = (value: unknown) => ({ expression: JSON.stringify(value) });

test.each([
  { 'match-severity': ['warning', 'error'] },
  { 'match-field': ['exact:type=vzdump', 'exact:type=health'] },
  { 'match-field': ['exact:hostname=pve1', 'exact:hostname=pve2'] },
  { 'match-field': ['regex:type=^backup'] },
  { 'match-calendar': ['mon..fri 18-24', 'sat,sun'] },
  expression({ 'all-of': [severity('warning'), severity('error')] }),
  expression({ 'any-of': [] }),
])('warns of the matcher %j, which can never match', async (rules) => {
  expect(await findingsFor(rules)).toMatchObject([
    { severity: 'warning', evidence: expect.stringContaining('No notification can satisfy') },
  ]);
});

test.each([
  {},
  { 'match-severity': ['warning', 'error'], mode: 'any' },
  { 'match-severity': ['warning', 'error'], 'invert-match': true },
  { 'match-severity': ['warning,error'], 'match-field': ['exact:type=vzdump', 'exact:job-id=daily'] },
  { 'match-field': ['regex:hostname=^pve', 'regex:job-id=^night'] },
  { 'match-field': ['exact:type=system-mail'] },
  { 'match-calendar': ['fri 22-6', 'sat 5:59-9'] },
  expression({ 'one-of': ['9-12', '9-13'].map((schedule) => ({ match: { type: 'calendar', schedule } })) }),
  expression({ not: { match: { type: 'field', field: 'hostname', values: ['pve1'] } } }),
])('accepts the matcher %j', async (rules) => {
  expect(await findingsFor(rules)).toEqual([]);
});

test('names only the misspelled type of a matcher that cannot match because of it', async () => {
  expect(await findingsFor({ 'match-field': ['exact:type=backup'] })).toMatchObject([
    { evidence: expect.stringMatching(/^No notification has the type 'backup'[^\n]*$/) },
  ]);
});
