/**
 * End-to-end test of the path that most users take. A VM and a container with the defaults of the Web UI's wizards
 * are backed up by a scheduled job, destroyed, restored and booted.
 *
 * @module-tag safety
 */
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { copyFile, mkdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { minIoThreadBackupQemu } from '@ryokan/api/schema/qemu-drive.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  busyboxTemplate,
  type ContainerLab,
  openContainerLab,
} from '../../../test/support/containers/containers.ts';
import { testCacheDir } from '../../../test/support/images/asset-cache.ts';
import { buildTinyGuest } from '../../../test/support/images/tiny-guest.ts';
import { waitFor } from '../../../test/support/node/wait.ts';
import {
  mountSparseFileSystem,
  type SparseFileSystem,
} from '../../../test/support/storage/sparse-file-system.ts';
import { qmp } from '../../../test/support/vm/qmp.ts';
import * as containerWizard from '../src/forms/wizard/container/draft.ts';
import * as vmWizard from '../src/forms/wizard/vm/draft.ts';

const [vm, container] = [100, 101];
let fileSystem: SparseFileSystem;
let lab: ContainerLab;

beforeAll(async () => {
  // The node refuses the wizard's 32 GiB disk unless that much space is free, although the test writes little.
  fileSystem = await mountSparseFileSystem('ext4', '64G');
  const dataDir = join(fileSystem.path, 'node');
  lab = await openContainerLab('bkw', { natBridge: true, controlGroups: true, dataDir });
  const folder = join(lab.node.dataDir, 'storage/template/iso');
  await mkdir(folder, { recursive: true });
  await copyFile((await buildTinyGuest(testCacheDir())).iso, join(folder, 'tiny.iso'));
});
afterAll(async () => {
  await lab?.close();
  await fileSystem?.remove();
});

/** Sets only what the wizards ask for or preselect: the VMID, the medium, the password, the storage and the bridge. */
async function createGuests(): Promise<void> {
  const { admin, node } = lab;
  const [storage, bridge] = ['local', 'vmbr0'];
  const machines = await admin.get<{ version: string }[]>(`${node.path}/capabilities/qemu/machines`);
  const { emptyDraft } = vmWizard;
  const vmDraft = vmWizard.withIso(
    {
      ...emptyDraft,
      node: node.name,
      vmid: String(vm),
      ioThreadDefault: machines.some(({ version }) => Number.parseInt(version, 10) >= minIoThreadBackupQemu),
      disks: emptyDraft.disks.map((disk) => ({ ...disk, storage })),
      nics: emptyDraft.nics.map((nic) => ({ ...nic, bridge })),
    },
    'local:iso/tiny.iso',
  );
  await admin.run('POST', `${node.path}/qemu`, vmWizard.createParams(vmDraft));
  const { emptyContainer } = containerWizard;
  const containerParams = containerWizard.createParams({
    ...emptyContainer,
    node: node.name,
    vmid: String(container),
    template: busyboxTemplate,
    password: 'a long password',
    rootfs: { ...emptyContainer.rootfs, storage },
    nics: emptyContainer.nics.map((nic) => ({ ...nic, bridge })),
  });
  await admin.run('POST', `${node.path}/lxc`, containerParams);
}

const vmPath = (rest = '') => `${lab.node.path}/qemu/${vm}${rest}`;
const vmConfig = () => lab.admin.get<Record<string, string>>(vmPath('/config'));

const monitor = async (line: string) =>
  String(await qmp(lab.node.guestSocket(vm, 'qmp'), 'human-monitor-command', { 'command-line': line }));

async function diskPath(): Promise<string> {
  const volid = (await vmConfig()).scsi0?.split(',')[0] ?? '';
  return join(lab.node.dataDir, 'storage/images', volid.slice('local:'.length));
}

/** The wizard adds no serial port, so the guest's message is read from the memory of the VGA text screen. */
async function waitForBoot(): Promise<void> {
  let screen = '';
  const hasBooted = async () => {
    const cells = (await monitor('xp /16384xh 0xb8000')).match(/\b0x[0-9a-f]{4}\b/g) ?? [];
    screen = Buffer.from(cells.map(Number)).toString('latin1');
    return screen.includes('ready boot=');
  };
  const what = () => `the boot of the VM, whose screen shows: ${screen.replace(/[^!-~]+/g, ' ')}`;
  await waitFor(hasBooted, { timeout: 150, every: 1000, what });
}

/** Creates a job with the defaults of the job dialog, except for its schedule, and waits for its first run. */
async function runJob(): Promise<void> {
  const { admin, node } = lab;
  const job = { id: 'nightly', storage: 'local', all: 1, mode: 'snapshot' };
  await admin.call('POST', '/cluster/backup', {
    ...job,
    schedule: `*:*:${(new Date().getSeconds() + 5) % 60}`,
  });
  const runs = () =>
    admin.get<{ upid: string }[]>(`${node.path}/tasks`, { source: 'all', typefilter: 'vzdump' });
  const { upid } = await waitFor(async () => (await runs())[0], { timeout: 130, what: 'the run of the job' });
  await admin.call('DELETE', `/cluster/backup/${job.id}`);
  const { exitstatus, log } = await admin.waitForTask(upid, 180);
  expect(exitstatus, log.join('\n')).toBe('OK');
}

/** Omits the values that a restore changes. */
const settingsOf = ({ digest, meta, vmgenid, ...settings }: Record<string, unknown>) => settings;

test('restores and boots a VM and a container that a job has backed up', async () => {
  const { admin, node } = lab;
  await createGuests();
  // Install the tiny guest on the disk, which comes before the CD in the boot order.
  await admin.run('POST', vmPath('/status/stop'));
  const { disk } = await buildTinyGuest(testCacheDir());
  execFileSync('qemu-img', ['convert', '-n', '-f', 'raw', '-O', 'qcow2', disk, await diskPath()]);
  await admin.run('POST', vmPath('/status/start'));
  const regions = ['-P 7 1G 64k', '-P 9 32767M 1M'];
  for (const region of regions) expect(await monitor(`qemu-io -d scsi0 "write -q ${region}"`)).toBe('');
  const secret = randomUUID();
  await lab.inside(container, `echo ${secret} > /root/only-copy`);
  const configs = async () => [await vmConfig(), await lab.config(container)].map(settingsOf);
  const before = await configs();

  await runJob();

  for (const path of [vmPath(), lab.path(container)]) {
    await admin.run('POST', `${path}/status/stop`);
    await admin.run('DELETE', path, { purge: 1, 'destroy-unreferenced-disks': 1 });
  }
  const volumes = await admin.get<{ volid: string; vmid?: number; content: string }[]>(
    `${node.path}/storage/local/content`,
  );
  const owned = volumes.filter(({ vmid }) => vmid !== undefined);
  expect(owned.map(({ content }) => content)).toEqual(['backup', 'backup']);
  const backupOf = (vmid: number) => owned.find((volume) => volume.vmid === vmid)?.volid ?? '';

  await node.cli('qmrestore', backupOf(vm), String(vm));
  await node.cli('pct', 'restore', String(container), backupOf(container));
  expect(await configs()).toEqual(before);
  // qemu-io fails if the data differs from the pattern.
  execFileSync('qemu-io', [
    '-r',
    ...regions.flatMap((region) => ['-c', `read -q ${region}`]),
    await diskPath(),
  ]);
  const { size } = await stat(disk);
  const bootDisk = { driver: 'raw', size, file: { driver: 'qcow2', file: { filename: await diskPath() } } };
  execFileSync('qemu-img', ['compare', disk, `json:${JSON.stringify(bootDisk)}`]);
  // Without the CD, the VM can only boot from the restored disk.
  // Under emulation on a busy machine, Linux sometimes gets no timer interrupts on its second CPU and hangs.
  await admin.call('PUT', vmPath('/config'), { ide2: 'none,media=cdrom', cores: 1 });
  await admin.run('POST', vmPath('/status/start'));
  await lab.power(container, 'start');
  expect(await lab.inside(container, 'cat /root/only-copy')).toBe(secret);
  await waitForBoot();
});
