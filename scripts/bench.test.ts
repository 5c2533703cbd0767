/** Tests that the benchmarks report no target as met without measuring it. */
import { spawnSync } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import * as exec from '@ryokan/server/host/process/exec.ts';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { assertIncrement, changeDisk } from '../bench/lib/increment.ts';
import { memoryOf, trackPeakMemory } from '../bench/lib/processes.ts';
import { putTemplates } from '../bench/lxc.ts';
import { pauseOf } from '../bench/migration.ts';
import { upload } from '../bench/storage.ts';
import * as busybox from '../test/support/images/busybox-template.ts';
import * as debian from '../test/support/images/debian-template.ts';
import type { ApiSession } from '../test/support/node/api-session.ts';
import type { TestNode } from '../test/support/node/node.ts';
import * as monitor from '../test/support/vm/qmp.ts';

afterEach(() => void vi.restoreAllMocks().unstubAllEnvs());

test('fails to report the peak memory of a process that was never found', () => {
  expect(() => trackPeakMemory(process.pid, 'absent').stop()).toThrow('no process');
});

test('judges the downtime of a migration only with KVM', () => {
  expect(pauseOf([3], true).target?.met).toBe(true);
  expect(pauseOf([3], false).target).toBeUndefined();
});

test('writes different data to each chunk of an increment', async () => {
  const starts = new Set<string>();
  vi.spyOn(monitor, 'qmp').mockImplementation(async (_socket, _command, args) => {
    const path = JSON.stringify(args).split(' -s ')[1]?.split(' ')[0];
    const data = path ? await readFile(path) : Buffer.alloc(0);
    for (let offset = 0; offset < data.length; offset += 4 * 1024 ** 2)
      starts.add(data.toString('latin1', offset, offset + 32));
    return '';
  });
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-bench-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const guestSocket = (_vmid: number, kind: string) => join(folder, kind);
  await changeDisk({ guestSocket, guestPid: async () => process.pid }, 100);
  expect(starts.size).toBe(16);
}, 60_000);

test('accepts only a backup that read exactly the changed data as an increment', async () => {
  const check = (read: string) =>
    assertIncrement(
      { path: '/nodes/bench' },
      partial<ApiSession>({
        get: async () => [{ upid: 'backup' }],
        waitForTask: async () => ({ log: [`scsi0: 32.00 GiB, ${read}, 0 B stored`] }),
      }),
    );
  await check('64.00 MiB changed since the last backup');
  await expect(check('0 B changed since the last backup')).rejects.toThrow('not an increment');
  await expect(check('1.00 GiB with data')).rejects.toThrow('not an increment');
});

test('measures memory after a helper has exited, but not after the daemon has', () => {
  const { pid: exited } = spawnSync('true');
  expect(memoryOf([process.pid, exited]).proportional).toBeGreaterThan(0);
  expect(() => memoryOf([exited, process.pid])).toThrow('not running');
});

test('builds no Debian template in the Debian 13 system, which has no network', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'ryokan-bench-'));
  onTestFinished(() => rm(dataDir, { recursive: true }));
  vi.stubEnv('RYOKAN_IN_DEBIAN13', '1');
  vi.spyOn(busybox, 'writeBusyboxTemplate').mockResolvedValue();
  vi.spyOn(debian, 'debianTemplate').mockRejectedValue(new Error('no network'));
  expect(await putTemplates({ node: { dataDir } as TestNode, note: () => {} })).toBe(false);
});

test('fails an upload whose task fails after the response', async () => {
  vi.spyOn(exec, 'run').mockResolvedValue({ stdout: '{"data":"UPID:a"}' } as exec.RunResult);
  const waitFor = (upid: string) => Promise.reject(new Error(`${upid} failed`));
  await expect(upload([], { waitFor })).rejects.toThrow('UPID:a failed');
});
