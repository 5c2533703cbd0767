/** `ryokan selftest` on a single node, with real guests. */
import { chmod, mkdtemp, open, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { selftestPresets } from '@ryokan/api/methods/cluster/selftest.ts';
import { qemuCreate, qemuDestroy, qemuStop } from '@ryokan/api/methods/qemu/qemu.ts';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { partial } from '../../../packages/api/src/testing/partial.ts';
import { readSettings } from '../../../packages/server/src/host/node-settings.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { isAlive } from '../../../packages/server/src/host/process/procfs.ts';
import type { Services } from '../../../packages/server/src/node/services.ts';
import { SelftestClient } from '../../../packages/server/src/procedures/selftest/client.ts';
import { biosDisk } from '../../../packages/server/src/procedures/selftest/images.ts';
import { vmOptions, wizardCpu } from '../../../packages/server/src/procedures/selftest/presets.ts';
import type { Report } from '../../../packages/server/src/procedures/selftest/report.ts';
import { TestVm } from '../../../packages/server/src/procedures/selftest/test-vm.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { vmWizardOptions } from '../../support/package/wizard-defaults.ts';

let node: TestNode;
let admin: ApiSession;
let initialState: unknown;
const timeout = 600_000;
const spec = {
  node: '',
  storage: 'local',
  preset: 'l26',
  cpu: wizardCpu,
  cores: 2,
  hasIoThread: true,
  bridge: 'vmbr0',
} as const;

const guests = () => admin.call<{ vmid: number; status: string }[]>('GET', `${node.path}/qemu`);
const volumes = async () =>
  (await admin.call<{ volid: string }[]>('GET', `${node.path}/storage/local/content`)).map(
    ({ volid }) => volid,
  );
const readReport = () => admin.call<Report>('GET', '/cluster/selftest');
const temporaryFiles = async () =>
  (await readdir(join(node.dataDir, 'selftest')).catch(() => [])).filter((name) =>
    /^(files|journal)-/.test(name),
  );
const state = async () => ({
  vms: (await guests()).map(({ vmid, status }) => [vmid, status]),
  containers: await admin.call('GET', `${node.path}/lxc`),
  config: await admin.call('GET', `${node.path}/qemu/100/config`),
  volumes: await volumes(),
  files: await temporaryFiles(),
});
const start = async (checks: string) =>
  (await node.cli('selftest', '--checks', checks, '--detach')).stdout.trim();

beforeAll(async () => {
  node = await startNode({ natBridge: true, controlGroups: true });
  admin = await node.admin();
  await node.cli('accelerator', 'tcg');
  const lookalike = { name: 'selftest-0', tags: 'ryokan-selftest', scsi0: 'local:0.01' };
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, cpu: 'kvm32', ...lookalike });
  initialState = await state();
}, timeout);
afterAll(() => node?.stop());

test.each(selftestPresets)('uses the hardware of the wizard for %s', async (preset) => {
  const words = await vmWizardOptions({ media: 'none', efiStorage: 'local' }, preset);
  const options: Record<string, unknown> = { sockets: 1, ...vmOptions({ ...spec, preset }, 'image') };
  const comparable = (value: unknown) =>
    String(value).replace(/^local:\d+|,import-from=image|,link_down=1/g, '');
  for (let index = 0; index < words.length; index += 2) {
    const key = words[index]?.slice(2) ?? '';
    // The wizard adds rng0 only for a network boot, and the test VM boots from its disk.
    if (!['memory', 'boot', 'rng0', 'start'].includes(key))
      expect(comparable(options[key]), key).toBe(comparable(words[index + 1]));
  }
});

test('shows the plan without creating anything, and rejects an unknown selection', async () => {
  const { stdout } = await node.cli('selftest', '--plan');
  expect(stdout).toMatch(/^PLANNED .*CPU type 'kvm32'/m);
  expect(stdout).toMatch(/^SKIPPED .*Live migration/m);
  for (const option of ['--nodes', '--storages', '--checks'])
    await expect(node.cli('selftest', option, 'missing')).rejects.toThrow();
  expect((await readReport()).state).toBe('none');
  expect(await state()).toEqual(initialState);
});

test('runs every check, does not count emulation as KVM, and leaves nothing behind', {
  timeout,
}, async () => {
  const args = ['selftest', '--presets', 'l26,win10,win11', '--output-format', 'json'];
  const { stdout, stderr } = await node.cliWith({ okCodes: [255], timeout }, ...args);
  const { checks } = JSON.parse(stdout) as Report;
  expect(
    checks.map(({ check, outcome }) => `${check} ${outcome}`),
    stderr,
  ).toEqual([
    ...['latency info', 'iommu info', 'kvm failed', 'preset skipped', 'cpu skipped'],
    ...[
      'write passed',
      'snapshot passed',
      'backup passed',
      'preset skipped',
      'preset skipped',
      'cpu skipped',
    ],
    ...['container passed', 'migration skipped', 'cleanup info'],
  ]);
  expect(stdout).toContain('enforced Secure Boot');
  expect(stderr).toContain('4 passed, 1 failed, 6 skipped');
  expect(await state()).toEqual(initialState);
});

test('fails if every check is skipped', async () => {
  await expect(node.cli('selftest', '--checks', 'migration')).rejects.toThrow(
    '0 passed, 0 failed, 1 skipped',
  );
});

test('detects one changed byte on the disk, also if the guest would overwrite it', { timeout }, async () => {
  const paths = dataPaths(node.dataDir);
  const api = new SelftestClient(partial<Services>({ paths, settings: readSettings(paths) }));
  const vm = new TestVm(api, 101, { ...spec, node: node.name, cores: 1 });
  const image = join(node.dataDir, 'guest.raw');
  await writeFile(image, biosDisk());
  const scsi0 = `local:0,import-from=${image},format=raw`;
  // The queue has this size in Debian 13's QEMU, and 256 entries in Debian 12's.
  const args = '-boot menu=off -global virtio-scsi-device.virtqueue_size=1024';
  await api.task(qemuCreate, { ...vm.address, ...vmOptions(vm.spec, image), args, scsi0, start: true });
  await vm.write();
  await vm.verify();
  const disk = await open(join(paths.storage, 'images/101/vm-101-disk-0.raw'), 'r+');
  const { buffer } = await disk.read(Buffer.alloc(1), 0, 1, 3_000_000);
  await disk.write(Buffer.of(buffer.readUInt8() ^ 1), 0, 1, 3_000_000);
  await disk.close();
  await expect(vm.verify()).rejects.toThrow('data on the disk differs');
  await expect(vm.write()).rejects.toThrow('data on the disk differs');
  await api.task(qemuStop, vm.address);
  await api.task(qemuDestroy, vm.address);
});

test('removes its guest when the task is stopped', { timeout }, async () => {
  const upid = await start('write,snapshot,backup');
  await waitFor(async () => (await guests()).length > 1, { timeout: 300, what: 'the test VM' });
  const task = `${node.path}/tasks/${encodeURIComponent(upid)}`;
  await admin.call('DELETE', task);
  const hasEnded = async () =>
    (await admin.call<{ status: string }>('GET', `${task}/status`)).status === 'stopped';
  await waitFor(hasEnded, { timeout: 300, what: 'the end' });
  expect((await readReport()).state).toBe('interrupted');
  await waitFor(async () => (await temporaryFiles()).length === 0, { timeout: 300, what: 'the cleanup' });
  expect(await state()).toEqual(initialState);
});

test('removes its guest and backup after the task and the daemon were killed', { timeout }, async () => {
  const upid = await start('backup,cpu,container');
  const hasBackup = async () => (await volumes()).some((volid) => volid.includes('backup/'));
  await waitFor(hasBackup, { timeout: 300, what: 'the backup' });
  const daemon = await node.daemonPid();
  process.kill(daemon, 'SIGKILL');
  await killWorker(upid);
  await waitFor(() => !isAlive(daemon), { timeout: 60, what: 'the end of the daemon' });
  expect(await temporaryFiles()).toHaveLength(2);
  await node.up();
  admin = await node.admin();
  await waitFor(async () => (await temporaryFiles()).length === 0, { timeout: 300, what: 'the cleanup' });
  expect(await state()).toEqual(initialState);
  const report = await readReport();
  expect(report.state).toBe('interrupted');
  expect(report.checks.find(({ check }) => check === 'container')?.outcome).toBe('skipped');
});

test('backs up and restores a container on a storage that holds no VMs', { timeout }, async () => {
  const path = await mkdtemp(join(tmpdir(), 'ryokan-trees-'));
  onTestFinished(() => rm(path, { recursive: true, force: true }));
  await chmod(path, 0o755);
  await node.addStorage({ storage: 'trees', type: 'dir', path, content: 'rootdir,backup' });
  const args = ['selftest', '--storages', 'trees', '--checks', 'snapshot,backup'];
  const { stdout } = await node.cliWith({ timeout }, ...args);
  expect(stdout).toMatch(/^PASSED .*Back up from 'trees' to 'trees'/m);
  expect(await admin.get(`${node.path}/storage/trees/content`)).toEqual([]);
});
