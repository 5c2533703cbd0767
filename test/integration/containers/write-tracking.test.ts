/**
 * Tests that the draft of a snapshot catches up with the writes to a real loop device.
 *
 * @module-tag safety
 */
import { execFileSync } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { mkdtemp, open, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ImageDraft } from '../../../packages/server/src/guests/lxc/snapshot/image-draft.ts';
import { WriteTracker } from '../../../packages/server/src/guests/lxc/snapshot/write-tracker.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';

const { signal } = new AbortController();
let folder: string;
let device: string;
let draft: ImageDraft;
let tracker: WriteTracker | undefined;

beforeEach(async ({ skip }) => {
  folder = await mkdtemp('/tmp/ryokan-tracking-');
  draft = new ImageDraft(join(folder, 'image.raw'));
  await run('truncate', ['--size', '128M', draft.image]);
  device = (await run('losetup', ['--find', '--show', draft.image])).stdout.trim();
  tracker = await WriteTracker.start([device], folder);
  const canTrace = 'mount -t tracefs tracefs /sys/kernel/tracing && test -d /sys/kernel/tracing/events/block';
  const { code } = await run('unshare', ['--mount', 'sh', '-c', canTrace], { okCodes: [0, 1, 32] });
  skip(code !== 0, 'the kernel has no block tracing');
});
afterEach(async () => {
  await tracker?.stop();
  await run('losetup', ['--detach', device]);
  await rm(folder, { recursive: true });
});

const expectEqualFiles = () => run('cmp', [draft.image, draft.path]);

async function scribble(writes: number): Promise<void> {
  const file = await open(device, 'r+');
  for (let i = 1; i <= writes; i++) {
    const bytes = randomBytes(randomInt(1, 100_000));
    await file.write(bytes, 0, bytes.length, randomInt(120 * 1024 ** 2));
    if (i % 20 === 0) await file.datasync();
  }
  await file.datasync().finally(() => file.close());
}

test('copies only the changes, including those made during a copy', async () => {
  await scribble(300);
  const writing = scribble(1000);
  expect(await draft.update(tracker, signal)).toBe('all');
  await draft.update(tracker, signal);
  await writing;
  await draft.update(tracker, signal);
  await scribble(20);
  expect(await draft.update(tracker, signal)).toBe('changes');
  await expectEqualFiles();
});

test('follows discarded and zeroed ranges without filling the holes', async () => {
  await scribble(20);
  await draft.update(tracker, signal);
  await run('blkdiscard', ['--force', '--length', '64M', device]);
  await run('blkdiscard', ['--force', '--zeroout', '--offset', '64M', device]);
  expect(await draft.update(tracker, signal)).toBe('changes');
  await expectEqualFiles();
  expect((await stat(draft.path)).blocks * 512).toBeLessThan(8 * 1024 ** 2);
});

test('copies everything again after the kernel has dropped events', { timeout: 120_000 }, async () => {
  await draft.update(tracker, signal);
  // The tracker cannot read its buffer while this process waits. One CPU gets all events.
  const dd = ['dd', 'if=/dev/urandom', `of=${device}`, 'bs=512', 'count=50000', 'oflag=direct'];
  execFileSync('taskset', ['--cpu-list', '0', ...dd], { stdio: 'ignore' });
  expect(await draft.update(tracker, signal)).toBe('all');
  await expectEqualFiles();
});
