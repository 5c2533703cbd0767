/** Checks the I/O priority of backup processes, as reported by the kernel. */
import { readdirSync, readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { readDirOrEmpty } from '../../../packages/server/src/host/files.ts';
import { threadPoolSize } from '../../../packages/server/src/host/native/compute.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ApiSession } from '../node/api-session.ts';
import { waitFor } from '../node/wait.ts';

/**
 * Asserts that each of `programs` runs in the idle I/O class (backup option `ionice` 8). Watches the backup
 * that is running or about to start. `thread pool` names the threads with which the worker reads and writes files.
 */
export async function expectIdleIoPriority(
  admin: ApiSession,
  nodePath: string,
  programs: readonly string[],
): Promise<void> {
  const seen = new Map<string, string>();
  let worker = 0;
  const sample = async () => {
    // Look up the worker PID only once, to keep polling fast. Some of the programs are short-lived.
    if (!worker) {
      const tasks = await admin.get<{ upid: string }[]>(`${nodePath}/tasks?source=active&typefilter=vzdump`);
      worker = Number.parseInt(tasks[0]?.upid.split(':')[2] ?? '', 16) || 0;
    }
    for (const { pid, name } of worker ? childrenOf(worker) : []) {
      if (!programs.includes(name) || seen.has(name)) continue;
      const { stdout } = await run('ionice', ['-p', String(pid)]).catch(() => ({ stdout: '' }));
      if (stdout !== '') seen.set(name, stdout.trim());
    }
    if (worker && programs.includes('thread pool') && !seen.has('thread pool')) {
      const threads = readDirOrEmpty(`/proc/${worker}/task`);
      const { stdout } = await run('ionice', ['-p', ...threads]).catch(() => ({ stdout: '' }));
      if (stdout.split('\n').filter((line) => line === 'idle').length >= threadPoolSize)
        seen.set('thread pool', 'idle');
    }
    return programs.every((name) => seen.has(name));
  };
  await waitFor(sample, { timeout: 30, every: 10, what: () => `${programs}; seen: ${[...seen.keys()]}` });
  expect(Object.fromEntries(seen)).toEqual(Object.fromEntries(programs.map((name) => [name, 'idle'])));
}

function childrenOf(pid: number): { pid: number; name: string }[] {
  try {
    const threads = readdirSync(`/proc/${pid}/task`);
    const lists = threads.map((id) => readFileSync(`/proc/${pid}/task/${id}/children`, 'utf8'));
    const children = lists.flatMap((list) => list.split(' ').filter(Boolean)).map(Number);
    const own = children.map((child) => ({
      pid: child,
      name: readFileSync(`/proc/${child}/comm`, 'utf8').trim(),
    }));
    return [...own, ...children.flatMap(childrenOf)];
  } catch {
    // The process has exited in the meantime.
    return [];
  }
}
