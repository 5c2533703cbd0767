/** The priority with which a backup uses the disk, as the kernel sees it. */
import { readdirSync, readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ApiSession } from '../node/api-session.ts';
import { waitFor } from '../node/wait.ts';

/** Looks at these programs of the backup that runs, or begins soon: all of them have to leave the disk to others (`ionice` 8). */
export async function expectPolite(
  admin: ApiSession,
  nodePath: string,
  programs: readonly string[],
): Promise<void> {
  const seen = new Map<string, string>();
  let worker = 0;
  const look = async () => {
    // Asked once: some of the programs run for a moment only.
    if (!worker) {
      const tasks = await admin.get<{ upid: string }[]>(`${nodePath}/tasks?source=active&typefilter=vzdump`);
      worker = Number.parseInt(tasks[0]?.upid.split(':')[2] ?? '', 16) || 0;
    }
    for (const { pid, name } of worker ? childrenOf(worker) : []) {
      if (!programs.includes(name) || seen.has(name)) continue;
      const { stdout } = await run('ionice', ['-p', String(pid)]).catch(() => ({ stdout: '' }));
      if (stdout !== '') seen.set(name, stdout.trim());
    }
    return programs.every((name) => seen.has(name));
  };
  await waitFor(look, { timeout: 30, every: 10, what: () => `${programs}; seen: ${[...seen.keys()]}` });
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
    // It has ended meanwhile.
    return [];
  }
}
