/** Tests backup notifications by inspecting the messages in the outbox. */
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import type { NotificationEvent } from '../notifications/match.ts';
import { reportMissed, reportRun } from './report.ts';
import type { BackupServices } from './services.ts';

let root: string;
let services: BackupServices;
beforeEach(async () => {
  root = await mkdtemp('/tmp/ryokan-report-');
  services = {
    store: new MemoryStore(),
    settings: { node: 'pve1' },
    paths: { root },
  } as unknown as BackupServices;
});
afterEach(() => rm(root, { recursive: true }));

/** Returns the messages in the outbox and empties it. */
async function sent(): Promise<{ readonly target: unknown; readonly event: NotificationEvent }[]> {
  const folder = join(root, 'outbox');
  const names = await readdir(folder).catch(() => []);
  const texts = await Promise.all(names.map((name) => readFile(join(folder, name), 'utf8')));
  await rm(folder, { recursive: true, force: true });
  return texts.map((text) => JSON.parse(text));
}

const good = { vmid: 100, name: 'web', duration: 61.4, size: 3 * 1024 ** 3, volid: 'store:backup/a' };

test('summarizes a run with the result or error of each guest', async () => {
  const results = [
    { ...good, test: 'ok' },
    { vmid: 101, duration: 2, problem: 'the storage is full' },
    { vmid: 102, duration: 0, node: 'pve2' },
  ];
  await reportRun(services, { 'job-id': 'nightly' }, results);
  const [{ target, event } = { target: undefined, event: undefined }, ...others] = await sent();
  expect([target, others]).toEqual(['mail-to-root', []]);
  expect(event).toMatchObject({ severity: 'error', subject: 'Backup on pve1 failed' });
  expect(event?.fields).toEqual({ type: 'vzdump', hostname: 'pve1', 'job-id': 'nightly' });
  expect(event?.text.split('\n').slice(2, 6)).toEqual([
    '100 (web): ok, 61 s, 3.00 GiB, boots',
    '    store:backup/a',
    '101: FAILED: the storage is full',
    "102: migrated to node 'pve2', which backs it up",
  ]);
});

test("emails a job's recipients only on failure when mailnotification is set to failure", async () => {
  const options = { mailto: 'a@example.com, b@example.com', mailnotification: 'failure' } as const;
  await reportRun(services, options, [good]);
  expect(await sent()).toEqual([]);
  await reportRun(services, options, [good], 'somebody stopped it');
  const [message] = await sent();
  expect(JSON.stringify(message?.target)).toContain('b@example.com');
  expect(message?.event.text).toContain('The run ended early: somebody stopped it');
});

test('reports a missed run with its scheduled time', async () => {
  const job = { type: 'vzdump', id: 'nightly', lines: [['comment', 'Every night']] as const };
  await reportMissed(services, job, new Date(2026, 0, 31, 22).getTime());
  const [message] = await sent();
  expect(message?.event).toMatchObject({ severity: 'error', subject: 'Backup on pve1 missed' });
  expect(message?.event.text).toMatch(/'Every night' was due at 2026-01-31 22:00:00/);
});
