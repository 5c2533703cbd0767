/**
 * Rebuilds a lost node from its backup storage with the commands of the manual.
 *
 * @module-tag safety
 */
import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { projectRoot, startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';

const mib = 1024 ** 2;

test('restores the missing disks of all guests after restore-node, and continues after an interruption', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ry-'));
  const [dataDir, nas] = [join(folder, 'node'), join(folder, 'nas')];
  await run('chmod', ['755', folder]);
  await mkdir(join(nas, 'template/cache'), { recursive: true });
  await writeBusyboxTemplate(join(nas, 'template/cache/busybox.tar.gz'));
  let node: TestNode = await startNode({ dataDir });
  onTestFinished(async () => {
    await node.stop();
    await rm(folder, { recursive: true, force: true });
  });
  const cli = async (line: string) => (await node.cli(...line.split(' '))).stdout;
  const json = async (line: string) => JSON.parse(await cli(`${line} --output-format json`));
  const planned = async () => (await json('vzdump missing-disks')).guests as { vmid: number }[];
  const pathOf = async (vmid: number, key: string) => {
    const volid = new RegExp(`^${key}: ([^,\\n]+)`, 'm').exec(await cli(`qm config ${vmid}`))?.[1];
    return (await cli(`pvesm path ${volid}`)).trim();
  };
  const fill = async (path: string) => {
    const data = randomBytes(4 * mib);
    await writeFile(path, data, { flag: 'r+' });
    return data;
  };
  const holds = async (path: string, data: Buffer) =>
    (await readFile(path)).subarray(0, data.length).equals(data);

  await cli(`pvesm add dir nas --path ${nas} --content images,rootdir,vztmpl,backup`);
  const { key } = await json('vzdump recovery-key');
  const raw = '0.008,format=raw';
  await cli('qm create 900 --memory 32 --scsi0 local:0.008,format=qcow2 --ide2 local:cloudinit');
  await cli('qm template 900');
  await cli(
    `qm create 100 --memory 32 --scsi0 local:${raw} --scsi1 nas:${raw} --protection 1 --onboot 1 --startup order=2`,
  );
  await cli(`qm create 102 --memory 32 --scsi0 local:${raw}`);
  await cli(
    'pct create 101 nas:vztmpl/busybox.tar.gz --ostype unmanaged --rootfs local:0.06 --mp0 nas:0.03,mp=/srv,backup=1 --startup order=1',
  );
  const system = await fill(await pathOf(100, 'scsi0'));
  await cli('vzdump 100 101 900 --storage nas --compress zstd');
  // The newest backup of VM 100 is damaged, and its disk on the share is newer than any backup.
  await fill(await pathOf(100, 'scsi0'));
  await cli('vzdump 100 --storage nas --compress zstd --remove 0');
  const archives = (await readdir(join(nas, 'dump'))).filter((name) => /qemu-100.*zst$/.test(name)).sort();
  await truncate(join(nas, 'dump', archives.at(-1) ?? ''), 2 * mib);
  const dataDisk = await pathOf(100, 'scsi1');
  const data = await fill(dataDisk);

  await node.stop();
  await rm(dataDir, { recursive: true });
  const copy = join(nas, 'dump/ryokan-node-test1.sealed');
  await run(join(projectRoot, 'ryokan'), ['restore-node', copy, '--data', dataDir], { input: `${key}\n` });
  node = await startNode({ dataDir });
  expect(await planned()).toMatchObject([
    { vmid: 900, disks: ['scsi0'] },
    { vmid: 101, disks: ['rootfs'] },
    { vmid: 100, disks: ['scsi0'] },
    { vmid: 102, problem: expect.stringContaining('usable backup') },
  ]);

  // The limit keeps the restore busy after the template, which has no data.
  await cli('pvesh set /cluster/options --bwlimit restore=16');
  const interrupted = node.cliWith({ timeout: 300_000 }, 'vzdump', 'restore-missing').catch(() => 'failed');
  await waitFor(async () => (await planned())[0]?.vmid === 101, {
    timeout: 200,
    every: 1000,
    what: 'the template',
  });
  const [{ upid }] = await json('pvenode task list --source active --typefilter restoremissing');
  await cli(`pvesh delete ${node.path}/tasks/${upid}`);
  expect(await interrupted).toBe('failed');
  await cli('pvesh set /cluster/options --delete bwlimit');

  const { stdout, stderr } = await node.cliWith(
    { okCodes: [1, 255], timeout: 300_000 },
    'vzdump',
    'restore-missing',
    '--start',
    '1',
  );
  expect(stdout).toMatch(
    /Result:\nCT 101: restored rootfs.*\nVM 100: restored scsi0.*\nVM 102: not restored/,
  );
  expect(stdout).toContain(`${archives.at(-1)}' is skipped, because it is damaged`);
  expect(stdout + stderr).toContain('still lack disks: 102');
  expect(await planned()).toMatchObject([{ vmid: 102 }]);

  expect(await cli('qm status 100')).toContain('running');
  expect(await holds(await pathOf(100, 'scsi0'), system)).toBe(true);
  expect([await pathOf(100, 'scsi1'), await holds(dataDisk, data)]).toEqual([dataDisk, true]);
  expect(await cli('pct config 101')).toContain('mp0: nas:101/vm-101-disk-0.raw');
  await cli('pct start 101');
  expect(await cli('pct exec 101 -- ls /bin/busybox')).toContain('busybox');
  await cli('pct stop 101');
  await cli('qm clone 900 103');
  expect(await cli('qm config 103')).toMatch(/^scsi0: local:900\/base-900-/m);
  // The original node may still exist, so its backups are pruned only after an adoption.
  await cli('pvesm set nas --prune-backups keep-last=1');
  const countInDump = async (pattern: RegExp) =>
    (await readdir(join(nas, 'dump'))).filter((name) => pattern.test(name)).length;
  expect(await cli('vzdump 101 --storage nas --compress zstd')).toContain('pvesm adopt-backups nas 101');
  expect([await countInDump(/lxc-101.*zst$/), await countInDump(/\.restored-.*sealed$/)]).toEqual([2, 1]);
  await cli('pvesm adopt-backups nas 101');
  await cli('pvesm prune-backups nas --vmid 101');
  expect(await countInDump(/lxc-101.*zst$/)).toBe(1);
  // Neither the interrupted nor the failed attempt has left a disk behind.
  expect([await json('pvesm set-aside local'), await json('pvesm set-aside nas')]).toEqual([[], []]);
}, 900_000);
