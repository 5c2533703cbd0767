/**
 * Updates a cluster of three systemd nodes from a local repository, while two guests write to a shared storage.
 * Each test continues where the previous one ended.
 *
 * @module-tag safety
 */
import { chmod, mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { clusterUpdateStatus } from '@ryokan/api/methods/cluster/cluster-update.ts';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import type { Debian13 } from '../support/debian13/system.ts';
import { waitFor } from '../support/node/wait.ts';
import { AptRepository } from '../support/package/apt-repository.ts';
import { buildNextVersion, buildPackages } from '../support/package/debian-packages.ts';
import { printJournal, pvesh } from '../support/package/installed-node.ts';
import { SystemdCluster } from '../support/package/systemd-cluster.ts';
import {
  findRecordViolations,
  installRecordGuest,
  readReports,
  reportTo,
} from '../support/vm/record-guest.ts';

const cluster = new SystemdCluster();
/** VM 100 runs on pve2, and the HA guest 101 on pve1, which coordinates the update. */
const writers = [100, 101];
let packages = '';
let repository: AptRepository;
let pve1: Debian13;
let pve2: Debian13;
let pve3: Debian13;

const shared = (path: string) => join(packages, 'shared', path);
const imageOf = (vmid: number) => shared(`images/${vmid}/vm-${vmid}-disk-0.raw`);
const reportsOf = (vmid: number) => readReports(shared(`${vmid}.reports`));
const status = (system: Debian13) =>
  pvesh<ResultOf<typeof clusterUpdateStatus>>(system, 'get', '/cluster/update');
const stepsOf = async (system: Debian13) =>
  (await status(system)).nodes.map(({ node, step }) => `${node} ${step}`);
const versionOn = (system: Debian13) => system.shell('dpkg-query --show lab-tool | cut -f 2');

async function update(system: Debian13, ...args: string[]) {
  const onLine = (line: string) => void process.stderr.write(`${new Date().toISOString()} ${line}\n`);
  return system.run(['ryokan', 'cluster', 'update', ...args], { okCodes: [0, 1], onLine, timeout: 300_000 });
}

async function guestPlaces(): Promise<string[]> {
  const rows = await pvesh<{ vmid: number; node: string; status: string }[]>(
    pve2,
    'get',
    '/cluster/resources',
    '--type',
    'vm',
  );
  return rows.map(({ vmid, node, status }) => `${vmid} ${node} ${status}`).sort();
}

async function waitForWrites(vmid: number): Promise<void> {
  const before = (await reportsOf(vmid)).length;
  await waitFor(async () => (await reportsOf(vmid)).length > before, {
    timeout: 120,
    what: `a write of VM ${vmid}`,
  });
}

async function createWriter(system: Debian13, vmid: number, ...options: string[]): Promise<void> {
  await writeFile(shared(`${vmid}.reports`), '');
  await chmod(shared(`${vmid}.reports`), 0o666);
  const args = reportTo(`/srv/shared/${vmid}.reports`);
  await system.run([
    'qm',
    'create',
    String(vmid),
    '--memory',
    '32',
    '--virtio0',
    'shared:1,format=raw',
    '--args',
    args,
    ...options,
  ]);
  await installRecordGuest(imageOf(vmid));
}

beforeAll(async () => {
  packages = await buildPackages();
  await buildNextVersion(packages);
  repository = new AptRepository(join(packages, 'updates'), '/packages/updates');
  const firstVersion = await repository.add({ name: 'lab-tool', version: 1 });
  await mkdir(shared(''), { mode: 0o755 });
  await cluster.start(3, { '/packages': packages, '/srv/shared': shared('') });
  [pve1, pve2, pve3] = cluster.nodes as [Debian13, Debian13, Debian13];
  for (const system of cluster.nodes)
    await system.shell(
      `echo '${repository.sourceLine}' >/etc/apt/sources.list; dpkg --install ${firstVersion}`,
    );
  await pve1.shell('pvesm add dir shared --path /srv/shared --shared 1 --content images');
  await createWriter(pve2, 100);
  await createWriter(pve1, 101);
  await pve3.shell('truncate --size 1M /var/lib/ryokan/storage/template/iso/local.iso');
  await createWriter(pve3, 102, '--cdrom', 'local:iso/local.iso', '--boot', 'order=virtio0');
  await pve2.shell('qm start 100');
  await pve3.shell('qm start 102');
  await pve1.shell('ha-manager add vm:101');
  for (const vmid of [...writers, 102]) await waitForWrites(vmid);
}, 1_800_000);

let hasFailed = false;
beforeEach(({ skip }) => skip(hasFailed, 'an earlier step has failed'));

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  hasFailed = true;
  for (const system of cluster.nodes) await printJournal(system).catch(() => undefined);
});

afterAll(async () => {
  await cluster.stop();
  if (packages) await rm(packages, { recursive: true });
}, 600_000);

test('refuses to start while a guest cannot migrate', async () => {
  await rename(join(packages, 'next.deb'), join(repository.folder, 'next.deb'));
  const postinst = 'test ! -e /etc/lab-fails; touch /run/reboot-required';
  await repository.add({ name: 'lab-tool', version: 2, postinst });
  expect((await update(pve1, 'plan')).stdout).toContain(
    'pve2: updates: 2 (security: 2), reboot if needed\n  guests stay',
  );
  const { code, stdout } = await update(pve1, '--yes', '--no-refresh', '--reboot', 'always');
  expect(stdout).toMatch(/VM 100 migrates live to pve[13], and back/);
  expect(stdout).toContain('BLOCKED: Guest 102 cannot migrate: it uses local:iso/local.iso of this node');
  expect(code).toBe(1);
  expect(await status(pve1)).toMatchObject({ state: 'none' });
}, 600_000);

test('stops at the node on which a package fails to install', async () => {
  await pve3.shell('touch /etc/lab-fails');
  const { code, stdout } = await update(pve1, '--yes', '--shutdown-guests', '--no-refresh');
  expect(stdout).toContain("Error: node 'pve3': the installation of these packages is incomplete: lab-tool");
  expect(code).toBe(1);
  expect(await stepsOf(pve2)).toEqual(['pve2 done', 'pve3 install', 'pve1 waiting']);
  expect(cluster.reboots).toEqual(['pve2']);
  expect(await versionOn(pve1)).toBe('1');
  await expect
    .poll(guestPlaces, { timeout: 30_000 })
    .toEqual(['100 pve2 running', '101 pve1 running', '102 pve3 running']);
}, 600_000);

test('resumes, and continues after a killed worker and after the reboot of the coordinator', async () => {
  await pve3.shell('rm /etc/lab-fails');
  const upid = (await update(pve1, 'resume', '--detach')).stdout.trim();
  await waitFor(() => cluster.reboots.includes('pve3'), { timeout: 300, what: 'the reboot of pve3' });
  await pve1.run(['kill', '-KILL', String(Number.parseInt(upid.split(':')[2] ?? '', 16))]);
  const hasEnded = async () => (await status(pve2)).state !== 'running';
  await waitFor(hasEnded, { timeout: 300, every: 3000, what: 'the end of the update' });
  const result = await status(pve2);
  expect(result.error).toBeUndefined();
  expect(result.state).toBe('done');
  expect(cluster.reboots).toEqual(['pve2', 'pve3', 'pve1']);
  for (const system of cluster.nodes) expect(await versionOn(system)).toBe('2');
  await expect
    .poll(guestPlaces, { timeout: 30_000 })
    .toEqual(['100 pve2 running', '101 pve1 running', '102 pve3 running']);
  expect(await pve2.shell('ha-manager status')).not.toContain('maintenance');
  expect((await update(pve3, 'plan')).stdout).toBe('pve1: up to date\npve2: up to date\npve3: up to date\n');
}, 900_000);

test('a stopped update can be resumed on another node', async () => {
  await repository.add({
    name: 'lab-tool',
    version: 3,
    postinst: 'touch /run/begun; until [ -e /run/go ]; do sleep 0.1; done',
  });
  await update(pve1, '--yes', '--detach', '--nodes', 'pve2');
  await expect.poll(() => stepsOf(pve1), { timeout: 120_000, interval: 1000 }).toEqual(['pve2 install']);
  expect(await guestPlaces()).toContain('100 pve2 running');
  expect((await update(pve3, 'resume')).stderr).toContain("still running on node 'pve1'");
  expect((await update(pve3, 'stop')).stdout).toContain('State: stopped');
  await pve2.shell('until [ -e /run/begun ]; do sleep 0.1; done', { timeout: 120_000 });
  await expect(pve2.shell('pvesh create /nodes/pve2/status --command reboot')).rejects.toThrow('installing');
  await pve2.shell('touch /run/go');
  expect((await update(pve3, 'resume')).stdout).toBe('State: done (coordinator: pve3)\npve2: done\n');
  expect(await versionOn(pve2)).toBe('3');
  expect((await update(pve3, 'cancel')).stderr).toContain('there is no unfinished cluster update');
  await expect.poll(guestPlaces, { timeout: 30_000 }).toContain('100 pve2 running');
}, 600_000);

test('stops if an HA guest cannot return to the updated node, and brings it back when resumed', async () => {
  const qemu = '/usr/bin/qemu-system-x86_64';
  const postinst = `mv ${qemu} /root/qemu; cp /bin/false ${qemu}`;
  await repository.add({ name: 'lab-tool', version: 4, postinst });
  const { code, stdout } = await update(pve3, '--yes', '--nodes', 'pve1', '--reboot', 'always');
  expect(stdout).toContain("guest 101: HA could not bring it back to node 'pve1'");
  expect(code).toBe(1);
  await pve1.shell(`mv /root/qemu ${qemu}`);
  await expect(update(pve3, 'resume', '--reboot', 'never')).rejects.toThrow('--reboot has no effect');
  expect((await update(pve3, 'resume')).stdout).toContain('State: done');
  await expect.poll(guestPlaces, { timeout: 30_000 }).toContain('101 pve1 running');
}, 600_000);

test('does not call a node up to date while apt keeps an update back', async () => {
  await pve2.shell('apt-mark hold lab-tool');
  const { stdout } = await update(pve2, 'plan', '--nodes', 'pve2');
  expect(stdout).toBe('pve2: nothing to install\n  keeps back lab-tool\n');
  expect(await pve2.shell('pvenode updates install 2>&1')).toContain('cannot be met: lab-tool');
}, 300_000);

test('the writing guests were never restarted and lost no write', async () => {
  for (const vmid of writers) {
    await waitForWrites(vmid);
    const reports = await reportsOf(vmid);
    expect(new Set(reports.map(({ boot }) => boot)).size).toBe(1);
    expect(await findRecordViolations(imageOf(vmid), reports)).toEqual([]);
  }
}, 300_000);
