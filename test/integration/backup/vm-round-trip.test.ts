/**
 * Puts seeded random file trees on the disk of a VM and sends them through each backup format, a restore and file
 * restore. backup/container/round-trip.test.ts does the same for containers.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { contents, createTree } from '../../../packages/server/src/backup/core/files/testing/tree-testbed.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { encodeName } from '../../../packages/server/src/util/file-name.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

let node: TestNode;
let admin: ApiSession;
let folder: string;
beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-vm-round-trip-');
  node = await startNode();
  admin = await node.admin();
  const path = join(folder, 'store');
  await node.addStorage({ storage: 'store', type: 'dir', path, content: 'backup', deduplicate: 1 });
});
afterAll(async () => {
  await node?.stop();
  await run('rm', ['-rf', folder]);
});

const imageOf = (vmid: number) => join(node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-0.raw`);

test.each([
  [1, 'store', '0'],
  [2, 'local', 'zstd'],
  [3, 'local', 'gzip'],
  [4, 'local', 'lzo'],
  [5, 'local', '0'],
])(
  'restores and downloads the tree of seed %i unchanged (%s, compress=%s)',
  async (seed, storage, compress) => {
    const [vmid, restored] = [100 + seed, 200 + seed];
    const [root, out] = [join(folder, `tree${seed}`), join(folder, `out${seed}`)];
    const { files } = createTree(root, seed);
    await admin.run('POST', `${node.path}/qemu`, { vmid, scsi0: 'local:0.03125,format=raw' });
    // 7-Zip fails on a short symlink whose extended attributes need a block of their own.
    await run('mke2fs', [
      '-q',
      '-t',
      'ext4',
      '-d',
      root,
      '-E',
      'offset=1048576,no_copy_xattrs',
      imageOf(vmid),
      '30M',
    ]);
    await run('sgdisk', ['--new=1:2048:0', imageOf(vmid)]);
    await admin.run('POST', `${node.path}/vzdump`, { vmid, storage, compress });
    const content = `${node.path}/storage/${storage}/content`;
    const [{ volid: volume }] = await admin.get<[{ volid: string }]>(content, { vmid, content: 'backup' });

    await admin.run('POST', `${node.path}/qemu`, { vmid: restored, archive: volume, unique: 1 });
    await run('cmp', [imageOf(vmid), imageOf(restored)]);

    if (storage === 'local')
      await admin.run('POST', `${node.path}/vzdump/unpack-disk`, { volume, disk: 'drive-scsi0' });
    const download = async (path: string) => {
      const filepath = encodeName(`drive-scsi0/1/${path}`).toString('base64');
      const url = `${node.path}/storage/${storage}/file-restore/download`;
      const { status, reason, body } = await admin.request('GET', url, { volume, filepath, tar: 1 });
      expect(status, `${JSON.stringify(path)}: ${reason}`).toBe(200);
      return body;
    };
    await mkdir(out);
    await writeFile(`${out}.tar`, await download('top'));
    await run('tar', ['-xf', `${out}.tar`, '--warning=no-timestamp', '-C', out]);
    expect(contents(out, 'top')).toEqual(contents(root, 'top'));
    // 7-Zip lists a line break as `_`, so such a file can only be downloaded with its directory.
    for (const path of files.filter((name) => !name.includes('\n')).slice(-2))
      expect((await download(path)).equals(await readFile(encodeName(`${root}/${path}`))), path).toBe(true);
  },
);

test('has written all data to the images when a live restore reports success', async () => {
  const [vmid, restored] = [110, 210];
  const disks = { scsi0: 'local:0.01,format=raw', virtio0: 'local:0.01,format=raw,iothread=1' };
  await admin.run('POST', `${node.path}/qemu`, { vmid, memory: 32, ...disks });
  const pathsOf = async (id: number) => {
    const config = await admin.get<Record<string, string>>(`${node.path}/qemu/${id}/config`);
    return Object.keys(disks).map((key) =>
      join(node.dataDir, 'storage/images', config[key]?.split(/[:,]/)[1] ?? ''),
    );
  };
  for (const path of await pathsOf(vmid)) await run('qemu-io', ['-f', 'raw', '-c', 'write -P 7 0 5M', path]);
  await admin.run('POST', `${node.path}/vzdump`, { vmid, storage: 'store' });
  const [{ volid }] = await admin.get<[{ volid: string }]>(`${node.path}/storage/store/content`, { vmid });
  await admin.run('POST', `${node.path}/qemu`, { vmid: restored, archive: volid, 'live-restore': 1 });
  // Unlike a stop, a crash does not flush QEMU's caches.
  process.kill(Number(await node.guestPid(restored)), 'SIGKILL');
  for (const path of await pathsOf(restored))
    await run('qemu-io', ['-r', '-U', '-c', 'read -P 7 0 5M', path]);
});
