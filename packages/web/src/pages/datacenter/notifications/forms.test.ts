/** Tests that opening and saving a target or a matcher does not change it. */
import { matchers } from '@ryokan/api/methods/cluster/notifications.ts';
import { expect, test } from 'vitest';
import { parametersOf, updateOf } from '../../../forms/core/edit-request.ts';
import { ruleOptions, rulesOf } from './rules.ts';
import { draftOf, optionsOf, targetMethods } from './targets.ts';

const severity = { match: { type: 'severity', severities: ['error'] } };
const field = { match: { type: 'field', field: 'type', values: ['a,b'] } };

test.each([
  { mode: 'all' },
  { mode: 'any', 'invert-match': true, 'match-severity': ['warning,error'], 'match-calendar': ['sat,sun'] },
  { mode: 'all', 'match-field': ['exact:type=vzdump,fencing', 'regex:hostname=^a{1,2}'] },
  { expression: JSON.stringify({ 'all-of': [field] }) },
  { expression: JSON.stringify({ 'any-of': [] }) },
  { expression: JSON.stringify({ not: { 'one-of': [{ not: severity }, { 'any-of': [severity, field] }] } }) },
])('keeps the matcher %j', (stored) => {
  expect(updateOf(matchers.update, stored, {}, ruleOptions(rulesOf(stored)))).toEqual({});
});

test('deletes the flat options when the rules need an expression', () => {
  const stored = { mode: 'all', 'match-severity': ['error'] };
  expect(updateOf(matchers.update, stored, {}, ruleOptions({ ...rulesOf(stored), kind: 'one-of' }))).toEqual({
    expression: JSON.stringify({ 'one-of': [severity] }),
    delete: ['mode', 'match-severity'],
  });
});

test('keeps the templates and the secrets of a webhook', () => {
  const stored = {
    url: '{{secrets.url}}',
    method: 'put',
    language: 'ja',
    body: '5peF6aSo',
    header: ['name=A,value=5peF6aSo'],
    secret: ['name=url'],
  };
  expect(draftOf(stored).body).toBe('旅館');
  expect(parametersOf(targetMethods.webhook.create, optionsOf('webhook', draftOf(stored)))).toEqual(stored);
});
