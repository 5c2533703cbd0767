import { expect, it } from 'vitest';
import { localized } from './messages.ts';

it('adds a final period to multi-sentence messages, but not to commands or single sentences', () => {
  expect(localized('The guest is locked. Wait for the task')).toBe('The guest is locked. Wait for the task.');
  expect(localized('The guest is locked. Wait.')).toBe('The guest is locked. Wait.');
  expect(localized('etcd is missing. Install it: apt install etcd-server')).toMatch(/server$/);
  expect(localized('storage local does not exist')).toBe('storage local does not exist');
});
