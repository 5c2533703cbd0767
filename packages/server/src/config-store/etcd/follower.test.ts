/** @module-tag safety */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openConfigStore } from '../config-store.ts';
import { generationKey } from '../generation.ts';
import { generationText } from '../sqlite/replica.ts';
import { openSqliteStore } from '../sqlite/store.ts';
import { EtcdFollower } from './follower.ts';
import { decode, encode } from './wire.ts';

function temporaryFile(): string {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-follower-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return join(folder, 'config.db');
}

/** Opens the replica of pve2. `load` reloads it from a fake etcd that has all documents at revision 2. */
function openReplica() {
  const copy = openSqliteStore(temporaryFile(), { node: 'pve2' });
  onTestFinished(() => copy.close());
  copy.replica.connect({ endpoints: [], prefix: '/r' });
  const load = (id: string, base: number, documents: Readonly<Record<string, string>>) => {
    let generation = encode(generationText(id, base));
    const kvs = Object.entries(documents).map(([path, text]) => ({
      key: encode(`/r/doc/${path}`),
      value: encode(text),
      mod_revision: '2',
    }));
    const request = async (
      _path: string,
      body: { key?: string; success?: { request_put: { value: string } }[] },
    ) => {
      generation = body.success?.[0]?.request_put.value ?? generation;
      const isGeneration = body.key === generationKey('/r');
      return {
        succeeded: true,
        header: { revision: '3' },
        kvs: isGeneration ? [{ value: generation }] : kvs,
      };
    };
    return new EtcdFollower(partial({ request }), '/r', copy, 1000).reload().then(() => decode(generation));
  };
  return { copy, load };
}

const members = (time: number, pve2: object | null = {}) =>
  JSON.stringify({ nodes: { pve1: {}, ...(pve2 && { pve2 }) }, restored: { time } });

test.each([100, 50])('delivers a restored config whose revisions start again at %i', async (base) => {
  const { copy, load } = openReplica();
  await load('old', 100, { a: 'old' });
  const seen: unknown[] = [];
  copy.watch('a', (changes) => seen.push(...changes.map(({ doc }) => doc?.text)));
  await load('new', base, { a: 'restored' });
  expect(copy.get('a')?.text).toBe('restored');
  expect(seen).toEqual(['restored']);
});

test('loads a generation again after a slower reload has overwritten it', async () => {
  const { copy, load } = openReplica();
  for (const base of [200, 100, 200]) await load('same', base, { a: `${base}` });
  expect(copy.get('a')?.text).toBe('200');
});

test('does not return to the cluster that a restore has replaced', async () => {
  const { copy, load } = openReplica();
  await load('new', 0, { 'cluster.json': members(5), a: 'restored' });
  await expect(load('old', 100, { 'cluster.json': members(0), a: 'old' })).rejects.toThrow('another');
  expect(copy.get('a')?.text).toBe('restored');
});

test('keeps its guests if a restored config does not know this node', async () => {
  const { copy, load } = openReplica();
  await load('old', 0, { 'cluster.json': members(0), 'vmlist/100': 'qemu pve2\n' });
  await load('new', 100, { 'cluster.json': members(5, null) });
  expect(copy.get('vmlist/100')).toBeDefined();
  expect(copy.replica.connection()?.removed).toBeDefined();
});

test('keeps its guests if the cluster completes a leave that this node took for failed', async () => {
  const { copy, load } = openReplica();
  const generation = await load('same', 0, { 'cluster.json': members(0), 'vmlist/100': 'qemu pve2\n' });
  const writes = [
    { path: 'cluster.json', text: members(0, { leaving: 'left' }) },
    { path: 'vmlist/100', text: null },
  ];
  copy.replica.apply(
    generation,
    writes.map((write, at) => ({ revision: 4 + at, time: 0, author: '', writes: [write] })),
  );
  expect(copy.get('vmlist/100')).toBeDefined();
  expect(copy.replica.connection()?.removed).toBeDefined();
});

test('accepts commits again when the daemon starts after an interrupted upload', async () => {
  const file = temporaryFile();
  const copy = openSqliteStore(file);
  copy.replica.freeze(true);
  await copy.close();
  const store = openConfigStore(file, { follows: true });
  onTestFinished(() => store.close());
  await store.commit([], [{ path: 'a', text: '1' }]);
  expect(store.get('a')?.text).toBe('1');
});

test('sends no further ping while a slow member has not responded to the last one', async () => {
  const { copy, load } = openReplica();
  const value = encode(await load('same', 0, { a: 'text' }));
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const request = async () => ({ header: { revision: '3' }, kvs: [{ value }] });
  const ping = vi.fn(() => new Promise(() => {}));
  const watch = (_request: unknown, _onMessage: unknown, signal: AbortSignal) =>
    new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
  const follower = new EtcdFollower(partial({ request, ping, watch }), '/r', copy, 1000);
  follower.begin();
  await vi.advanceTimersByTimeAsync(2500);
  await follower.close();
  expect(ping).toHaveBeenCalledTimes(1);
});
