import { readdir, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { run } from './exec.ts';
import { withDiskPriority } from './ionice.ts';

const priorityOf = async (id: string | number) =>
  (await run('ionice', ['-p', String(id)])).stdout.trim().replace(/:.*/, '');
const childPriority = async () => (await run('ionice', [])).stdout.trim().replace(/:.*/, '');

test('lowers the I/O priority of the thread pool, and also of child processes if requested', async () => {
  await readFile('/proc/self/stat');
  // A thread from another test may exit during the check. The pool threads are stable.
  const otherThreadPriorities = async () => {
    const ids = (await readdir('/proc/self/task')).filter((id) => id !== String(process.pid));
    return Promise.all(ids.map((id) => priorityOf(id).catch(() => 'idle')));
  };
  await withDiskPriority(8, { children: false }, async () => {
    expect(new Set(await otherThreadPriorities())).toEqual(new Set(['idle']));
    expect(await childPriority()).not.toBe('idle');
  });
  await withDiskPriority(8, { children: true }, async () => expect(await childPriority()).toBe('idle'));
  expect(await childPriority()).not.toBe('idle');
  expect(await otherThreadPriorities()).not.toContain('idle');
});
