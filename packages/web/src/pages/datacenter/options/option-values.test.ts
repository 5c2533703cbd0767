import { checkValue } from '@ryokan/api/check-value.ts';
import { clusterOptionsSet } from '@ryokan/api/methods/cluster/cluster.ts';
import { expect, test } from 'vitest';
import { type OptionKey, optionGroups, type Values } from './option-list.ts';
import { readOption, withoutPassword, writeOption } from './option-values.ts';

const { properties } = clusterOptionsSet.params;

test('lists every option of the API once', () => {
  const parameters = Object.keys(properties).filter((key) => !['delete', 'digest', 'dry-run'].includes(key));
  expect(optionGroups.flatMap(({ keys }) => keys).sort()).toEqual(parameters.sort());
});

test.each<[string, OptionKey, string, Values, string]>([
  ['adds a required member', 'migration', '', { network: '10.0.2.0/24' }, 'secure,network=10.0.2.0/24'],
  ['adds a required member that is hidden', 'replication', '', { 'max-age': '0' }, 'secure,max-age=0'],
  [
    'keeps the other members',
    'next-id',
    'lower=200,unique=yes',
    { upper: '300' },
    'lower=200,unique=1,upper=300',
  ],
  [
    'deletes an option at its default',
    'ha',
    'shutdown_policy=freeze',
    { shutdown_policy: 'conditional' },
    '',
  ],
  ['keeps a zero', 'hsts', '600', { hsts: '0' }, '0'],
  [
    'turns off a switch that is on by default',
    'webauthn',
    '',
    { 'allow-subdomains': '0' },
    'allow-subdomains=0',
  ],
  [
    'drops members that are no longer shown',
    'crs',
    'ha=static,ha-auto-rebalance=1,ha-auto-rebalance-margin=5',
    { 'ha-auto-rebalance': '0' },
    'ha=static',
  ],
])('%s', (_title, key, stored, input, expected) => {
  const form = readOption(key, stored);
  const text = writeOption(form, { ...form.values, ...input });
  expect(text).toBe(expected);
  if (text !== '') expect(checkValue(properties[key], text).error).toBeUndefined();
});

test.each<[OptionKey, string]>([
  ['token-policy', 'require-expiry=1,later-rule=1'],
  ['notify', 'fencing=never,package-updates=never'],
])('edits %s as text if it has a member that the form lacks', (key, stored) => {
  const form = readOption(key, stored);
  expect(form.fields.map(({ name }) => name)).toEqual([key]);
  expect(writeOption(form, form.values)).toBe(stored);
});

test('hides the password of a proxy', () => {
  expect(withoutPassword('http://ann:p@ss@proxy:3128')).toBe('http://ann:•••@proxy:3128');
  expect(withoutPassword('http://proxy:3128')).toBe('http://proxy:3128');
});
