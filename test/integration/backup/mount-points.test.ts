/**
 * Tests the backup and restore of mount points that have no `backup` option.
 *
 * @module-tag safety
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';

let lab: ContainerLab;
const targets = ['archives', 'chunks'];
beforeAll(async () => {
  lab = await openContainerLab('bmp', {});
  for (const storage of targets) {
    const path = join(lab.folder, storage);
    await mkdir(path);
    await run('mount', ['-t', 'tmpfs', '-o', 'size=24M,mode=755', storage, path]);
    const deduplicate = Number(storage === 'chunks');
    await lab.node.addStorage({ storage, type: 'dir', path, content: 'backup', deduplicate });
  }
});
afterAll(async () => {
  if (lab) for (const storage of targets) await run('umount', ['--lazy', join(lab.folder, storage)]);
  await lab?.close();
});

type Params = Record<string, string | number>;
async function task(path: string, params: Params) {
  const upid = await lab.admin.call<string>('POST', `${lab.node.path}/${path}`, params);
  const { exitstatus, log } = await lab.admin.waitForTask(upid);
  expect(exitstatus, log.join('\n')).toMatch(/^(?:OK|WARNINGS)/);
  return log.join('\n');
}
const backups = async (vmid: number, storage: string) =>
  (
    await lab.admin.get<{ volid: string }[]>(
      `${lab.node.path}/storage/${storage}/content?content=backup&vmid=${vmid}`,
    )
  )
    .map(({ volid }) => volid)
    .sort();
const restore = (vmid: number, ostemplate = '') => task('lxc', { vmid, ostemplate, restore: 1, force: 1 });

/** Runs a shell script in the root directory of a stopped container. */
async function inFiles(vmid: number, script: string): Promise<string> {
  const root = /'(\/.*)'/.exec((await lab.node.cli('pct', 'mount', String(vmid))).stdout)?.[1] ?? '';
  expect(root).not.toBe('');
  try {
    return (await run('sh', ['-ec', `cd "$0"; ${script}`, root])).stdout;
  } finally {
    await lab.node.cli('pct', 'unmount', String(vmid));
  }
}

test.each([
  ['archives', 100],
  ['chunks', 101],
])(
  'includes a volume by default, and omits it only while it does not fit in %s',
  async (storage, vmid) => {
    const mounts = {
      mp0: 'local:0.08,mp=/big',
      mp1: 'local:0.02,mp=/small',
      mp2: 'local:0.02,mp=/cache,backup=0',
    };
    await lab.create(vmid, mounts);
    const backUp = () => task('vzdump', { vmid, storage, 'prune-backups': 'keep-last=1' });
    await inFiles(vmid, 'echo first | tee big/file small/file cache/file');
    expect(await backUp()).toMatch(/not in this backup: mp2 \([^,]*\)\n/);
    const [complete] = await backups(vmid, storage);
    await inFiles(vmid, 'echo second | tee big/file small/file cache/file');
    await restore(vmid, complete);
    expect(await inFiles(vmid, 'cat big/file small/file cache/file')).toBe('first\nfirst\nsecond\n');
    const config = await lab.config(vmid);
    expect(`${config.mp0} ${config.mp1} ${config.unused0}`).toMatch(/^(?!.*backup=).* undefined$/);

    await inFiles(vmid, 'head -c 30000000 /dev/urandom > big/noise; echo third | tee big/file small/file');
    expect(await backUp()).toMatch(/WARN.*mp0: .* is NOT backed up.*not in this backup: mp0 .*, mp2 /s);
    await backUp();
    const kept = await backups(vmid, storage);
    expect(kept).toEqual([complete, expect.any(String)]);
    await inFiles(vmid, 'echo fourth | tee big/file small/file');
    await restore(vmid, kept[1]);
    expect(await inFiles(vmid, 'cat big/file small/file; rm big/noise')).toBe('fourth\nthird\n');

    await backUp();
    expect(await backups(vmid, storage)).toHaveLength(1);
  },
  240_000,
);

test('keeps a full volume when it restores an archive that has no data for it', async () => {
  await lab.create(102, { mp0: 'local:0.02,mp=/srv,backup=0' });
  await inFiles(102, 'echo invoices > srv/ledger');
  await task('vzdump', { vmid: 102, storage: 'archives', compress: '0' });
  const [volid = ''] = await backups(102, 'archives');
  // Proxmox VE and earlier releases write such an archive for a mount point without the option.
  const path = join(lab.folder, 'archives/dump', volid.split('/')[1] ?? '');
  const archive = (await readFile(path, 'latin1')).replace(',backup=0,', ',shared=0,');
  await writeFile(path, archive, 'latin1');
  const volume = String((await lab.config(102)).mp0).split(',')[0];
  for (const mp of ['/srv', '/moved']) {
    await lab.set(102, { mp0: `${volume},mp=${mp}` });
    await restore(102, volid);
    expect(await inFiles(102, 'cat srv/ledger')).toBe('invoices\n');
  }
}, 120_000);

test('backs up the rest of a container whose default volume is on a disabled storage', async () => {
  await lab.node.addStorage({
    storage: 'away',
    type: 'dir',
    path: join(lab.folder, 'away'),
    content: 'rootdir',
  });
  await lab.create(103, { mp0: 'away:0.02,mp=/srv' });
  await lab.admin.call('PUT', '/storage/away', { disable: 1 });
  expect(await task('vzdump', { vmid: 103, storage: 'archives' })).toMatch(/WARN.*mp0: .* is unavailable/);
  await lab.admin.call('PUT', '/storage/away', { disable: 0 });
  expect(await backups(103, 'archives')).toHaveLength(1);
}, 120_000);
