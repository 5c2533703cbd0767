/** @module-tag safety */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { openSqliteStore } from '../../../packages/server/src/config-store/sqlite/store.ts';
import { openSqlite } from '../../../packages/server/src/host/sqlite.ts';
import { bundleWriter, type WriterProgram } from '../../support/cluster/store-child.ts';

const rounds = 30;

let program: WriterProgram;
let folder: string;

beforeAll(async () => {
  program = await bundleWriter();
  folder = mkdtempSync(join(tmpdir(), 'ryokan-power-cut-'));
});

afterAll(() => {
  program.dispose();
  rmSync(folder, { recursive: true });
});

function integrity(file: string): string[] {
  const database = openSqlite(file);
  const result = database.prepare<[], [string]>('PRAGMA integrity_check').all();
  database.close();
  return result.map(([line]) => line);
}

/** Returns the sequence number stored in each of the writer's documents. */
function numbers(file: string): number[] {
  const store = openSqliteStore(file);
  const found = store.list('w/').map((doc) => Number.parseInt(doc.text, 10));
  void store.close();
  return found;
}

test(`keeps commits durable and atomic when the writer is killed with SIGKILL ${rounds} times`, async () => {
  const file = join(folder, 'config.db');
  let last = 0;
  for (let round = 0; round < rounds; round++) {
    const writer = program.start(file, 'w');
    await writer.waitForCommit(last + 1);
    await sleep(Math.random() * 60);
    await writer.kill();
    // No other process has the file open, so this first open after the kill recovers the write-ahead log.
    const found = numbers(file);
    expect(found.length).toBe(4);
    expect(new Set(found).size, `documents of one transaction: ${found}`).toBe(1);
    // At most one more commit may have completed before the writer could print its number.
    expect([writer.acknowledged(), writer.acknowledged() + 1]).toContain(found[0]);
    expect(found[0]).toBeGreaterThan(last);
    expect(integrity(file)).toEqual(['ok']);
    last = found[0] ?? 0;
  }
  const store = openSqliteStore(file);
  const history = await store.history('w/3', 100);
  expect(history.map((entry) => Number.parseInt(entry.text ?? '', 10))).toEqual(
    Array.from({ length: Math.min(100, last) }, (_, index) => last - index),
  );
  expect(history.every((entry) => entry.author === 'w')).toBe(true);
  await store.close();
});

test('delivers every change from killed writers to a watcher exactly once and in order', async () => {
  const file = join(folder, 'watched.db');
  const store = openSqliteStore(file);
  const seen: number[] = [];
  const sizes = new Set<number>();
  store.watch('w/', (changes) => {
    sizes.add(changes.length);
    seen.push(Number.parseInt(changes[0]?.doc?.text ?? '', 10));
  });
  for (let round = 0; round < 8; round++) {
    const writer = program.start(file, 'w');
    await writer.waitForCommit((seen.at(-1) ?? 0) + 1);
    await sleep(Math.random() * 40);
    await writer.kill();
    const present = Number.parseInt(store.get('w/0')?.text ?? '', 10);
    expect(present).toBeGreaterThanOrEqual(writer.acknowledged());
    await vi.waitFor(() => expect(seen.at(-1)).toBe(present), { timeout: 5000, interval: 5 });
  }
  expect(seen).toEqual(Array.from({ length: seen.length }, (_, index) => index + 1));
  expect([...sizes]).toEqual([4]);
  await store.close();
});

test('keeps every acknowledged commit when several processes write concurrently', async () => {
  const file = join(folder, 'shared.db');
  const store = openSqliteStore(file);
  const revisions: number[] = [];
  store.watch('', (changes) => revisions.push(changes[0]?.revision ?? 0));
  // All writers open the new database file at the same time.
  const names = ['a', 'b', 'c'];
  const writers = names.map((name) => program.start(file, name));
  await Promise.all(writers.map((writer) => writer.waitForCommit(30)));
  await Promise.all(writers.map((writer) => writer.kill()));
  for (const [index, name] of names.entries()) {
    const present = Number.parseInt(store.get(`${name}/0`)?.text ?? '', 10);
    const acknowledged = writers[index]?.acknowledged() ?? 0;
    expect([acknowledged, acknowledged + 1]).toContain(present);
  }
  const newest = Math.max(...store.list('').map((doc) => doc.revision));
  await vi.waitFor(() => expect(revisions.at(-1)).toBe(newest), { timeout: 5000, interval: 5 });
  expect(revisions).toEqual(Array.from({ length: newest }, (_, index) => index + 1));
  await store.close();
});
