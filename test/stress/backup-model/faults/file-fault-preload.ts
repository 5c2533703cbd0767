/**
 * Preload script that fails a file operation of a worker on one of the storages, or kills the worker just before
 * it. Unlike support/node/fault-preload.ts, it also covers reads and the backup storages.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename } from 'node:path';

export interface FileFault {
  /** Unique ID of the plan. The count of operations resets when the ID changes. */
  readonly id: number;
  readonly effect: 'EIO' | 'ENOSPC' | 'kill';
  /** Number of operations that succeed first. For ENOSPC, only those that need space count. */
  readonly after: number;
  /** If the path is below this directory, later operations on it fail too. */
  readonly persistsBelow: string | undefined;
}

const planPath = process.env.RYOKAN_TEST_FILE_FAULT ?? '';
const roots = process.env.RYOKAN_TEST_FILE_FAULT_ROOTS?.split(':') ?? [];
const allocating = ['link', 'mkdir', 'rename', 'writeFile'];
const others = ['lstat', 'open', 'readFile', 'readdir', 'rm', 'rmdir', 'stat', 'unlink', 'utimes'];

let state: { readonly id: number; count: number; failedPath?: string } = { id: 0, count: 0 };

function injectFault(name: string, path: string, needsSpace: boolean): void {
  let plan: FileFault;
  try {
    plan = JSON.parse(fs.readFileSync(planPath, 'utf8')) as FileFault;
  } catch {
    return;
  }
  if (plan.id !== state.id) state = { id: plan.id, count: 0 };
  if (plan.effect === 'ENOSPC' && !needsSpace) return;
  if (state.count++ === plan.after) {
    state.failedPath = path;
    fs.writeFileSync(`${planPath}.fired`, `${name} ${path}`);
  } else if (path !== state.failedPath || !plan.persistsBelow || !path.startsWith(plan.persistsBelow)) return;
  if (plan.effect === 'kill') process.kill(process.pid, 'SIGKILL');
  throw Object.assign(new Error(`${plan.effect}: injected, ${name} '${path}'`), { code: plan.effect, path });
}

type FileFunction = (path: unknown, ...rest: unknown[]) => Promise<unknown>;

if (basename(process.argv[1] ?? '') === 'worker.js' && planPath !== '') {
  const functions = fs.promises as unknown as Record<string, FileFunction>;
  for (const name of [...allocating, ...others]) {
    const real = functions[name] as FileFunction;
    functions[name] = async (path, ...rest) => {
      const creates = name === 'open' && /^[wa]/.test(String(rest[0]));
      if (typeof path === 'string' && roots.some((root) => path.startsWith(root)))
        injectFault(name, path, creates || allocating.includes(name));
      return real(path, ...rest);
    };
  }
  syncBuiltinESMExports();
}
