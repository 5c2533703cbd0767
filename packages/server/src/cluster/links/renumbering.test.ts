import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Members } from '../members-document.ts';
import { parseRenumbering } from './renumbering.ts';

const members = partial<Members>({ nodes: { a: { address: '192.0.2.1' }, b: { address: '192.0.2.2' } } });

test('accepts a renumbering that the cluster has partly recorded', () => {
  const { addresses } = parseRenumbering(members, '192.0.2.9=192.0.2.1,192.0.2.2=2001:db8::2');
  expect(addresses).toEqual(['192.0.2.1', '2001:db8::2']);
});

test.each([
  'a=192.0.2.5',
  '192.0.2.8=192.0.2.9',
  '192.0.2.1=192.0.2.2',
  '192.0.2.1=192.0.2.2,192.0.2.2=192.0.2.1',
])('rejects the renumbering %s', (text) => {
  expect(() => parseRenumbering(members, text)).toThrow();
});
