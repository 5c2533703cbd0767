import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { beforeAll, expect, it } from 'vitest';
import { loadMessages, localized, localizedLine } from './messages.ts';

// Test files share their modules, and another one may have left Japanese active.
beforeAll(async () => (await loadMessages('en'))());

it('adds a final period to multi-sentence messages, but not to commands or single sentences', () => {
  expect(localized('The guest is locked. Wait for the task')).toBe('The guest is locked. Wait for the task.');
  expect(localized('The guest is locked. Wait.')).toBe('The guest is locked. Wait.');
  expect(localized('etcd is missing. Install it: apt install etcd-server')).toMatch(/server$/);
  expect(localized('storage local does not exist')).toBe('storage local does not exist');
});

it('capitalizes an error, but not a line of a log', () => {
  const error = msg`[a.locked] the guest is locked. Wait for the task`;
  expect(localized(error)).toBe('The guest is locked. Wait for the task.');
  expect(localizedLine(error)).toMatch(/^the guest/);
});

it('no component shows an error through `messageOf`, which is always English', () => {
  const root = join(import.meta.dirname, '..');
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((file) =>
    file.endsWith('.tsx'),
  );
  expect(files.filter((file) => /\bmessageOf\(/.test(readFileSync(join(root, file), 'utf8')))).toEqual([]);
});
