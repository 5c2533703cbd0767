/**
 * Tests `iscsidirect` disks, which QEMU accesses with its own iSCSI initiator, against a real userspace
 * target.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { createIscsiDirectDriver } from '../../../packages/server/src/storage/drivers/iscsi-direct.ts';
import {
  driverConformance,
  lunChecks,
} from '../../../packages/server/src/storage/testing/driver-conformance.ts';
import { freePort } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { storageSubject } from '../../support/storage/storage-subject.ts';

const target = 'iqn.2003-01.org.example:disks';
/** Control port through which tgtadm reaches tgtd. */
const control = '47';
let folder: string;
let server: ChildProcess;
let portal: string;

const tgtadm = (mode: string, op: string, ...args: readonly string[]) =>
  run('tgtadm', ['-C', control, '--lld', 'iscsi', '--mode', mode, '--op', op, ...args]);

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-iscsi-'));
  portal = `127.0.0.1:${await freePort()}`;
  server = spawn('tgtd', ['-f', '-C', control, '--iscsi', `portal=${portal}`], { stdio: 'ignore' });
  const isUp = () =>
    tgtadm('target', 'show').then(
      () => true,
      () => false,
    );
  await waitFor(isUp, { timeout: 20, every: 100, what: 'the iSCSI target' });
  await tgtadm('target', 'new', '--tid', '1', '--targetname', target);
  for (const lun of ['1', '2']) {
    const disk = join(folder, lun);
    await writeFile(disk, '');
    await truncate(disk, 64 * 1024 ** 2);
    await tgtadm('logicalunit', 'new', '--tid', '1', '--lun', lun, '--backing-store', disk);
  }
  await tgtadm('target', 'bind', '--tid', '1', '--initiator-address', 'ALL');
});
afterAll(async () => {
  // Use SIGKILL, because on a graceful shutdown tgtd waits until its targets are removed.
  server.kill('SIGKILL');
  await rm(folder, { recursive: true });
});

const driver = (name = target) =>
  createIscsiDirectDriver({ storage: 'san', type: 'iscsidirect', properties: { portal, target: name } });

driverConformance('iscsidirect', async () => storageSubject(driver, async () => {}), [lunChecks]);

it('reports a clear error when the target does not exist', async () => {
  await expect(driver('iqn.2003-01.org.example:other').activate()).rejects.toMatchObject({
    code: 'state',
    message: expect.stringContaining('offers no target'),
  });
});
