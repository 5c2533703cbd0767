import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { dataPaths } from '../host/paths.ts';
import { queueCommands } from './documents.ts';
import { armHa, disarmForUser, disarmHa } from './pause.ts';

let root: string;
let store: MemoryStore;
const signal = AbortSignal.timeout(10_000);

const status = (more: object) =>
  store.commit(
    [],
    [{ path: 'ha/manager_status', text: JSON.stringify({ timestamp: Date.now() / 1000, ...more }) }],
  );

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-ha-'));
  store = new MemoryStore();
  await store.commit([], [{ path: 'cluster.json', text: '{"nodes":{"pve1":{},"pve2":{}}}' }]);
});
afterEach(() => rmSync(root, { recursive: true }));

test('disarms HA for a network trial and rearms it only once', async () => {
  await status({});
  // Simulate the HA manager processing the command.
  store.watch('ha/crm_commands', () => void status({ disarm: { mode: 'freeze', state: 'disarmed' } }));
  const host = { paths: dataPaths(root), settings: { node: 'pve1' }, store };
  await disarmHa(host, signal);
  expect(store.get('ha/crm_commands')?.text).toBe('disarm-ha freeze\n');
  await armHa(host);
  await armHa(host);
  expect(store.get('ha/crm_commands')?.text).toBe('disarm-ha freeze\narm-ha\n');
});

test.each([
  ['HA is not in use', undefined],
  ['a user has disarmed it', { disarm: { mode: 'ignore', state: 'disarmed' } }],
])('sends no HA commands when %s', async (_when, more) => {
  if (more) await status(more);
  const host = { paths: dataPaths(root), settings: { node: 'pve1' }, store };
  await disarmHa(host, signal);
  await armHa(host);
  expect(store.get('ha/crm_commands')).toBeUndefined();
  expect(existsSync(join(root, 'ha-disarmed-for-network'))).toBe(false);
});

test('keeps HA disarmed until the last of two overlapping trials has ended', async () => {
  await status({});
  store.watch('ha/crm_commands', () => void status({ disarm: { mode: 'freeze', state: 'disarmed' } }));
  const first = { paths: dataPaths(root), settings: { node: 'pve1' }, store };
  const second = { paths: dataPaths(join(root, 'pve2')), settings: { node: 'pve2' }, store };
  mkdirSync(second.paths.root);
  await disarmHa(first, signal);
  await disarmHa(second, signal);
  await armHa(first);
  expect(store.get('ha/crm_commands')?.text).toBe('disarm-ha freeze\n');
  await armHa(second);
  expect(store.get('ha/crm_commands')?.text).toBe('disarm-ha freeze\narm-ha\n');
});

test('leaves HA disarmed if a user disarms it during a trial, and rearms it after a later trial', async () => {
  await status({});
  store.watch('ha/crm_commands', () => void status({ disarm: { mode: 'freeze', state: 'disarmed' } }));
  const host = { paths: dataPaths(root), settings: { node: 'pve1' }, store };
  await disarmHa(host, signal);
  await disarmForUser(store, { kind: 'disarm', mode: 'freeze' }, 'root@pam');
  await armHa(host);
  expect(store.get('ha/crm_commands')?.text).toBe('disarm-ha freeze\ndisarm-ha freeze\n');
  await queueCommands(store, [{ kind: 'arm' }], 'root@pam');
  await disarmHa(host, signal);
  await armHa(host);
  expect(store.get('ha/crm_commands')?.text).toMatch(/\narm-ha\ndisarm-ha freeze\narm-ha\n$/);
});

test('disarms HA even if the clock of the manager is far behind', async () => {
  await status({ timestamp: 1 });
  store.watch('ha/crm_commands', () => void status({ disarm: { mode: 'freeze', state: 'disarmed' } }));
  await disarmHa({ paths: dataPaths(root), settings: { node: 'pve1' }, store }, signal);
  expect(store.get('ha/crm_commands')?.text).toBe('disarm-ha freeze\n');
});

test('lets a node without quorum repair its network', async () => {
  await status({});
  const paths = dataPaths(root);
  mkdirSync(paths.run, { recursive: true });
  writeFileSync(join(paths.run, 'no-quorum'), JSON.stringify({ time: Date.now(), missing: [] }));
  await disarmHa({ paths, settings: { node: 'pve1' }, store }, AbortSignal.abort());
  expect(store.get('ha/crm_commands')).toBeUndefined();
});
