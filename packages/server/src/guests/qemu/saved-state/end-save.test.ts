/** Tests the rollback of a completed state save against a real QEMU that has no machine. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { dataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { connectQmp } from '../qmp/client.ts';
import { settledStatus, waitForMigrationStatus } from '../qmp/migration-job.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { endStateSave } from './save.ts';

vi.setConfig({ testTimeout: 120_000 });

async function pausedVmWithSavedState() {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-end-save-')));
  mkdirSync(paths.qemuRun, { recursive: true });
  const files = qemuRunPaths(paths, 100);
  const image = join(paths.root, 'disk.qcow2');
  await run('qemu-img', ['create', '-f', 'qcow2', image, '1M']);
  const qemu = spawn('qemu-system-x86_64', [
    ...['-machine', 'none', '-nodefaults', '-display', 'none'],
    ...['-qmp', `unix:${files.qmp},server=on,wait=off`],
    ...['-drive', `if=none,id=disk,format=qcow2,file=${image}`],
  ]);
  const exited = once(qemu, 'exit');
  onTestFinished(async () => {
    qemu.kill('SIGKILL');
    await exited;
    rmSync(paths.root, { recursive: true });
  });
  const qmp = await vi.waitFor(() => connectQmp(files.qmp), { timeout: 60_000 });
  onTestFinished(() => qmp.close());
  await qmp.execute('stop');
  await qmp.execute('migrate', { uri: 'exec:cat >/dev/null' });
  await waitForMigrationStatus(qmp, 'completed', { signal: new AbortController().signal });
  return { qmp, files, rollBack: () => endStateSave({ paths } as GuestServices, 100, qmp, false) };
}

test('returns a paused VM to the state from which it can be resized and shut down', async () => {
  const { qmp, rollBack } = await pausedVmWithSavedState();
  await rollBack();
  // QEMU 7.2 aborts if the disk is still inactive.
  await qmp.execute('block_resize', { device: 'disk', size: 2 * 1024 ** 2 });
  expect((await settledStatus(qmp)).status).toBe('paused');
});

test('never runs a VM whose disk move is not in its config yet', async () => {
  const { qmp, files, rollBack } = await pausedVmWithSavedState();
  writeFileSync(files.diskSwitch, '{}');
  await rollBack();
  expect((await settledStatus(qmp)).status).toBe('postmigrate');
});
