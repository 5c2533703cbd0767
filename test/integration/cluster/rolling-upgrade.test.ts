/**
 * Two nodes of the previous release create a cluster with guests, backups and replicas, and
 * are then upgraded one at a time while the guests are running. Each test builds on the previous ones.
 *
 * @module-tag safety
 */
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import { oldRelease, oldReleaseMissing } from '../../support/node/old-release.ts';
import {
  attachedImage,
  checksum,
  Disk,
  firstImage,
  newDisk,
  pidsOf,
  replicate,
  runInContainer,
} from '../../support/upgrade/guests.ts';
import { previousRelease } from '../../support/upgrade/previous-release.ts';

const missing = await oldReleaseMissing(previousRelease);
const waitOptions = { timeout: 40_000, interval: 250 };

/** A linked clone with a snapshot, which migrates while the versions are mixed. */
const movingVm = 100;
/** Stays on the first node. Its backups and its replica are not touched until both nodes are upgraded. */
const residentVm = 101;
const container = 200;
const backupStorages = ['archives', 'chunks'];

describe.skipIf(missing !== undefined)(`rolling upgrade${missing ? ` (${missing})` : ''}`, () => {
  const nodes = clusterNodes(2);
  const [first, second] = nodes as [ClusterNode, ClusterNode];
  const shared = mkdtempSync(join(tmpdir(), 'ryokan-shared-'));
  const replicatedDisk = new Disk(movingVm, 'scsi0');
  /** Excluded from replication, so that a migration has to mirror it. */
  const mirroredDisk = new Disk(movingVm, 'scsi1');
  const residentDisk = new Disk(residentVm, 'scsi0');
  let snapshotChecksum: string;
  let backupChecksum: string;

  async function createVms(): Promise<void> {
    await first.cli(
      'qm',
      'create',
      '900',
      '--memory',
      '32',
      '--scsi0',
      newDisk,
      '--scsihw',
      'virtio-scsi-pci',
    );
    await run('qemu-io', ['-c', replicatedDisk.nextWrite(), firstImage(first, 900)]);
    await first.cli('qm', 'template', '900');
    await first.cli('qm', 'clone', '900', `${movingVm}`);
    await first.cli('qm', 'start', `${movingVm}`);
    await replicatedDisk.write(first);
    await first.cli('qm', 'snapshot', `${movingVm}`, 'old');
    snapshotChecksum = replicatedDisk.expectedChecksum;
    // A disk without replication can be migrated live only if no snapshot includes it.
    await first.cli('qm', 'set', `${movingVm}`, '--scsi1', `${newDisk},replicate=0`);

    await first.cli('qm', 'create', `${residentVm}`, '--memory', '32', '--scsi0', newDisk, '--start', '1');
    await residentDisk.write(first);
  }

  async function createContainer(): Promise<void> {
    const cache = join(second.data, 'storage/template/cache');
    mkdirSync(cache, { recursive: true });
    await writeBusyboxTemplate(join(cache, 'busybox.tar.gz'));
    const options = ['--rootfs', 'local:0.1', '--unprivileged', '1', '--start', '1'];
    await second.cli('pct', 'create', `${container}`, 'local:vztmpl/busybox.tar.gz', ...options);
    await runInContainer(second, container, 'echo old > /file');
  }

  async function createBackups(): Promise<void> {
    chmodSync(shared, 0o755);
    for (const storage of backupStorages) {
      const options = ['--path', join(shared, storage), '--shared', '1', '--content', 'backup'];
      await first.cli('pvesm', 'add', 'dir', storage, ...options);
    }
    await first.cli('pvesm', 'set', 'chunks', '--deduplicate', '1', '--encryption-key', 'autogen');
    for (const storage of backupStorages) {
      await first.cli('vzdump', `${residentVm}`, '--storage', storage);
      await second.cli('vzdump', `${container}`, '--storage', storage);
    }
    backupChecksum = residentDisk.expectedChecksum;
    const job = ['--id', 'weekly', '--schedule', 'sun 03:00', '--vmid', '900', '--storage', 'chunks'];
    await first.cli('pvesh', 'create', '/cluster/backup', ...job);
  }

  /** Upgrades the node, checks that its guests were not restarted, and waits until both nodes are online. */
  async function upgrade(node: ClusterNode, guests: readonly string[]): Promise<void> {
    const pids = await pidsOf(node, guests);
    await node.upgrade();
    for (const member of nodes)
      await vi.waitFor(async () => {
        const rows = await member.get<{ online?: number; quorate?: number }[]>('/cluster/status');
        expect(rows.filter(({ online, quorate }) => online === 1 || quorate === 1)).toHaveLength(3);
      }, waitOptions);
    expect(await pidsOf(node, guests)).toEqual(pids);
  }

  const backupsOf = (storage: string, vmid: number) =>
    first
      .get<{ volid: string; vmid?: number; encrypted?: string }[]>(
        `/nodes/${first.name}/storage/${storage}/content`,
      )
      .then((rows) => rows.filter((row) => row.vmid === vmid));

  async function restoredChecksum(volid: string, vmid: number): Promise<string> {
    await first.cli('qmrestore', volid, `${vmid}`, '--unique', '1');
    return checksum(firstImage(first, vmid));
  }

  beforeAll(async () => {
    const checkout = await oldRelease(testCacheDir(), previousRelease);
    for (const node of nodes) {
      node.checkout = checkout;
      await node.up();
    }
    await first.cli('pvecm', 'create', 'test');
    await joinCluster(second, first);
    await createVms();
    await createContainer();
    await createBackups();
    for (const vmid of [movingVm, residentVm])
      await first.cli('pvesr', 'create-local-job', `${vmid}-0`, second.name, '--schedule', 'sun 03:00');
    await vi.waitFor(
      async () => expect((await first.cli('pvesr', 'status')).match(/ Yes +\S+ +\d.* OK$/gm)).toHaveLength(2),
      waitOptions,
    );
  });

  afterAll(async () => {
    for (const node of nodes) await node.cli('pvenode', 'stopall', '--timeout', '0').catch(() => {});
    await Promise.all(nodes.map((node) => node.stop()));
    rmSync(shared, { recursive: true, force: true });
  });

  test('keeps the VMs running while the first node is upgraded', async () => {
    await upgrade(first, [`qemu/${movingVm}`, `qemu/${residentVm}`]);
  });

  describe.each([
    { direction: 'from the new release to the old one', from: first, to: second },
    { direction: 'from the old release to the new one', from: second, to: first },
  ])('$direction', ({ from, to }) => {
    test('replicates only the changes of a VM', async () => {
      await replicatedDisk.write(from);
      expect(await replicate(from, movingVm)).toContain('scsi0: sent 64.00 KiB');
      expect(await checksum(firstImage(to, movingVm))).toBe(replicatedDisk.expectedChecksum);
    });

    test('migrates a stopped VM with the migration type insecure', async () => {
      const vmid = from === first ? 150 : 151;
      await from.cli('qm', 'create', `${vmid}`, '--memory', '32', '--scsi0', newDisk);
      const disk = new Disk(vmid, 'scsi0');
      await run('qemu-io', ['-c', disk.nextWrite(), firstImage(from, vmid)]);
      await from.cli('qm', 'migrate', `${vmid}`, to.name, '--migration_type', 'insecure');
      expect(await checksum(firstImage(to, vmid))).toBe(disk.expectedChecksum);
    });

    test('live-migrates a linked clone with its snapshot and a disk that is not replicated', async () => {
      for (const disk of [replicatedDisk, mirroredDisk]) await disk.write(from);
      const live = ['--online', '1', '--with-local-disks', '1'];
      expect(await from.cli('qm', 'migrate', `${movingVm}`, to.name, ...live)).toMatch(/\d+ MiB of memory/);
      expect(await to.cli('qm', 'status', `${movingVm}`)).toBe('status: running\n');
      const image = await attachedImage(to, movingVm, 'scsi0');
      expect(await checksum(image)).toBe(replicatedDisk.expectedChecksum);
      expect(await checksum(image, 'old')).toBe(snapshotChecksum);
      expect(await checksum(await attachedImage(to, movingVm, 'scsi1'))).toBe(mirroredDisk.expectedChecksum);
    });
  });

  test('migrates a container to the new release and back', async () => {
    for (const [from, to] of [[second, first] as const, [first, second] as const]) {
      await runInContainer(from, container, `echo ${from.name} >> /file`);
      await from.cli('pct', 'migrate', `${container}`, to.name, '--restart', '1');
    }
    expect(await runInContainer(second, container, 'cat /file')).toBe('old\npve2\npve1');
  });

  test('keeps the container running while the second node is upgraded', async () => {
    await upgrade(second, [`lxc/${container}`]);
  });

  test('continues the replica of the old release incrementally', async () => {
    expect(await checksum(firstImage(second, residentVm))).toBe(backupChecksum);
    await residentDisk.write(first);
    expect(await replicate(first, residentVm)).toContain('scsi0: sent 64.00 KiB');
    expect(await checksum(firstImage(second, residentVm))).toBe(residentDisk.expectedChecksum);
  });

  test.each([
    { kind: 'archives', storage: 'archives', isEncrypted: false, vmid: 300 },
    { kind: 'encrypted deduplicated backups', storage: 'chunks', isEncrypted: true, vmid: 310 },
  ])('restores the $kind of the old release', async ({ storage, isEncrypted, vmid }) => {
    const [[ofVm], [ofContainer]] = [
      await backupsOf(storage, residentVm),
      await backupsOf(storage, container),
    ];
    for (const backup of [ofVm, ofContainer]) expect(backup?.encrypted !== undefined).toBe(isEncrypted);
    expect(await restoredChecksum(ofVm?.volid ?? '', vmid)).toBe(backupChecksum);
    await first.cli('pct', 'restore', `${vmid + 1}`, ofContainer?.volid ?? '', '--storage', 'local');
    await first.cli('pct', 'start', `${vmid + 1}`);
    expect(await runInContainer(first, vmid + 1, 'cat /file')).toBe('old');
  });

  test('keeps the backup job and adds an incremental backup with the key of the old release', async () => {
    expect(await first.get('/cluster/backup')).toMatchObject([
      { id: 'weekly', schedule: 'sun 03:00', vmid: '900', storage: 'chunks', 'next-run': expect.any(Number) },
    ]);
    const [old] = await backupsOf('chunks', residentVm);
    const backUp = () => first.cli('vzdump', `${residentVm}`, '--storage', 'chunks');
    await backUp();
    const earlier = (await backupsOf('chunks', residentVm)).map(({ volid }) => volid);
    expect(await backUp()).toContain('changed since the last backup');
    const added = (await backupsOf('chunks', residentVm)).find(({ volid }) => !earlier.includes(volid));
    expect(added?.encrypted).toBe(old?.encrypted);
    expect(await restoredChecksum(added?.volid ?? '', 320)).toBe(residentDisk.expectedChecksum);
  });
});
