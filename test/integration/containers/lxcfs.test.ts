/** Runs the real lxcfs on a mount point of its own, for two nodes of one machine. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { lxcfsRoot } from '../../../packages/server/src/guests/lxc/host-input.ts';
import { holdLxcfs, stopUnusedLxcfs } from '../../../packages/server/src/guests/lxc/lxcfs.ts';
import { readMounts } from '../../../packages/server/src/host/mount-table.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { readPidFile } from '../../../packages/server/src/host/process/pidfile.ts';
import { isAlive } from '../../../packages/server/src/host/process/procfs.ts';
import { testServices } from '../../../packages/server/src/node/testing/services.ts';
import type { Locks } from '../../../packages/server/src/tasks/locks.ts';

vi.mock('../../../packages/server/src/guests/lxc/host-input.ts', () => ({
  lxcfsRoot: join(mkdtempSync(join(tmpdir(), 'ryokan-lxcfs-')), 'mount'),
}));
vi.setConfig({ testTimeout: 60_000 });

const folder = dirname(lxcfsRoot);
afterAll(() => rmSync(folder, { recursive: true }));

const isPossible =
  process.getuid?.() === 0 &&
  ['/dev/fuse', '/usr/bin/lxcfs'].every((path) => existsSync(path)) &&
  !existsSync('/run/systemd/system');

describe.skipIf(!isPossible)('the lxcfs of a node', () => {
  const locks: Locks = { with: (_name, work) => work(), holder: () => undefined };
  const owner = testServices({ paths: dataPaths(join(folder, 'owner')), locks });
  const other = testServices({ paths: dataPaths(join(folder, 'other')), locks });
  const isMounted = async () => (await readMounts()).some(({ point }) => point === lxcfsRoot);

  beforeAll(async () => {
    // An unmount then also reaches the copies in the mount namespaces that other tests create meanwhile.
    await run('mount', ['--make-shared', '-t', 'tmpfs', 'tmpfs', folder]);
    for (const { paths } of [owner, other]) mkdirSync(paths.run, { recursive: true });
    return () => run('umount', ['--lazy', folder]);
  });
  afterEach(() => stopUnusedLxcfs(owner.paths));

  /** Returns the PID. */
  async function start(): Promise<number> {
    using held = await holdLxcfs(owner);
    expect(held).toBeDefined();
    return readPidFile(join(owner.paths.run, 'lxcfs.owner'))?.pid ?? 0;
  }

  test('is stopped only by the node that has started it', async () => {
    const pid = await start();
    (await holdLxcfs(other))?.[Symbol.dispose]();
    await stopUnusedLxcfs(other.paths);
    expect([await isMounted(), isAlive(pid)]).toEqual([true, true]);
    await stopUnusedLxcfs(owner.paths);
    expect(await isMounted()).toBe(false);
    await expect.poll(() => isAlive(pid), { timeout: 30_000 }).toBe(false);
  });

  test("stays mounted while another node's container is starting", async () => {
    await start();
    using _held = await holdLxcfs(other);
    await stopUnusedLxcfs(owner.paths);
    expect(readFileSync(join(lxcfsRoot, 'proc/meminfo'), 'utf8')).toContain('MemTotal');
  });

  test('stays mounted until the last container has exited', async () => {
    await start();
    const target = join(folder, 'meminfo');
    writeFileSync(target, '');
    const script = 'mount --bind "$0" "$1"; echo ready; read -r _';
    const container = spawn('unshare', ['-m', 'sh', '-ec', script, join(lxcfsRoot, 'proc/meminfo'), target]);
    onTestFinished(() => void container.kill());
    await once(container.stdout, 'data');
    await stopUnusedLxcfs(owner.paths);
    expect(await isMounted()).toBe(true);
    container.stdin.end();
    await once(container, 'exit');
    await stopUnusedLxcfs(owner.paths);
    expect(await isMounted()).toBe(false);
  });
});
