/**
 * Tests a TPM whose state is a qcow2 image. The firmware starts the TPM at each reset, which changes the state.
 * @module-tag safety
 */
import { chmod, mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';

const nodes = clusterNodes(2);
const [first, second] = nodes as [ClusterNode, ClusterNode];
const pollOptions = { timeout: 90_000, interval: 200 };
let folder: string;

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-tpm-');
  await chmod(folder, 0o755);
  await Promise.all(nodes.map((node) => node.up()));
  await first.cli('pvecm', 'create', 'test');
  await joinCluster(second, first);
  for (const [name, option] of Object.entries({ shared: '--shared', chain: '--snapshot-as-volume-chain' })) {
    await mkdir(join(folder, name));
    await first.cli(
      'pvesm',
      'add',
      'dir',
      name,
      '--path',
      join(folder, name),
      '--content',
      'images',
      option,
      '1',
    );
  }
});
afterAll(async () => {
  for (const node of nodes) {
    for (const { vmid } of await node.get<{ vmid: number }[]>(`/nodes/${node.name}/qemu`).catch(() => []))
      await node.cli('qm', 'stop', String(vmid)).catch(() => {});
  }
  await Promise.all(nodes.map((node) => node.stop()));
  await rm(folder, { recursive: true, force: true });
});

async function imageOf(node: ClusterNode, vmid: string): Promise<string> {
  const { tpmstate0 } = await node.get<{ tpmstate0: string }>(`/nodes/${node.name}/qemu/${vmid}/config`);
  return (await node.cli('pvesm', 'path', tpmstate0.split(',')[0] ?? '')).trim();
}

/** Returns the start of the volume, which holds the permanent state of the TPM. */
async function stateIn(image: string): Promise<string> {
  const copy = join(folder, 'state');
  await run('qemu-img', ['convert', '-U', '-O', 'raw', image, copy]);
  return (await readFile(copy)).toString('latin1', 0, 16_384);
}

/** Returns a part of the TPM's certificate, which includes its serial number. */
function certificateIn(state: string): string {
  const manufacturer = state.indexOf('Ryokan');
  expect(manufacturer).toBeGreaterThan(0);
  return state.slice(manufacturer - 60, manufacturer + 200);
}

/** Resets the VM, and waits until the TPM has written to the image. */
async function changeState(node: ClusterNode, vmid: string, image: string): Promise<void> {
  const before = await stateIn(image);
  await node.cli('qm', 'reset', vmid);
  await expect.poll(() => stateIn(image), pollOptions).not.toBe(before);
}

async function startNew(vmid: string, tpm: string): Promise<string> {
  await first.cli(
    'qm',
    'create',
    vmid,
    '--memory',
    '32',
    '--tpmstate0',
    `${tpm},version=v2.0`,
    '--start',
    '1',
  );
  return imageOf(first, vmid);
}

test.each([
  ['local', '100'],
  ['chain', '101'],
])('takes, removes and rolls back snapshots of a running VM on storage %s', async (storage, vmid) => {
  const image = await startNew(vmid, `${storage}:1`);
  await first.cli('qm', 'suspend', vmid);
  await first.cli('qm', 'snapshot', vmid, 'one');
  const atSnapshot = await stateIn(image);
  await first.cli('qm', 'resume', vmid);
  await changeState(first, vmid, image);
  await first.cli('qm', 'snapshot', vmid, 'memory', '--vmstate', '1');
  await first.cli('qm', 'rollback', vmid, 'memory');
  await first.cli('qm', 'delsnapshot', vmid, 'memory');
  await changeState(first, vmid, image);
  await first.cli('qm', 'rollback', vmid, 'one');
  expect(await stateIn(image)).toBe(atSnapshot);
  expect((await run('qemu-img', ['info', '--output=json', image])).stdout).toContain(
    '"virtual-size": 4194304',
  );
  await run('qemu-img', ['check', image]);
  expect(await readFile('/proc/mounts', 'utf8')).not.toContain(`${first.data}/run/tpm`);
});

test('keeps the keys of a raw state through a conversion, a backup, a restore and a clone', async () => {
  const raw = await startNew('110', 'local:1,format=raw');
  const certificate = certificateIn(await stateIn(raw));
  await first.cli('qm', 'stop', '110');
  // swtpm does this whenever it allocates space in a file.
  await run('truncate', ['--size=16576', raw]);
  await first.cli('qm', 'disk', 'move', '110', 'tpmstate0', 'local', '--format', 'qcow2', '--delete', '1');
  await first.cli('qm', 'clone', '110', '111');
  await first.cli('qm', 'start', '110');
  await first.cli('qm', 'snapshot', '110', 'memory', '--vmstate', '1');
  await first.cli('vzdump', '110', '--storage', 'local');
  await first.cli('qm', 'stop', '110');
  const [backup] = await first
    .get<{ volid: string }[]>(`/nodes/${first.name}/storage/local/content`)
    .then((rows) => rows.filter(({ volid }) => volid.includes('vzdump')));
  await first.cli('qmrestore', backup?.volid ?? '', '112');
  for (const vmid of ['110', '111', '112']) {
    const image = await imageOf(first, vmid);
    expect(image).toMatch(/\.qcow2$/);
    expect(await stateIn(image)).toContain(certificate);
  }
  expect(await first.cli('qm', 'start', '112')).not.toContain('new TPM state');
  await first.cli('qm', 'stop', '112');
});

test.each([
  ['a shared storage', '120', 'shared', false],
  ['a local storage', '121', 'local', false],
  ['a replicated storage', '122', 'local', true],
])('migrates a running VM on %s', async (_title, vmid, storage, isReplicated) => {
  const certificate = certificateIn(await stateIn(await startNew(vmid, `${storage}:1`)));
  // After a snapshot, the source node allocates a cluster while it hands over the VM.
  if (storage === 'shared') await first.cli('qm', 'snapshot', vmid, 'one');
  if (isReplicated) {
    await first.cli('pvesr', 'create-local-job', `${vmid}-0`, second.name, '--schedule', 'sun 03:00');
    await expect.poll(() => first.cli('pvesr', 'status'), pollOptions).toMatch(/-0 +Yes +\S+ +\d.* OK$/m);
    const replica = (await imageOf(first, vmid)).replace(first.data, second.data);
    expect(await stateIn(replica)).toContain(certificate);
  }
  const log = await first.cli('qm', 'migrate', vmid, second.name, '--online', '1', '--with-local-disks', '1');
  expect(log).not.toContain('WARN');
  const image = await imageOf(second, vmid);
  await changeState(second, vmid, image);
  await second.cli('qm', 'stop', vmid);
  expect(await stateIn(image)).toContain(certificate);
  await run('qemu-img', ['check', '-f', 'qcow2', image]);
});
