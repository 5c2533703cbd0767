import { createCipheriv } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../host/process/exec.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import { FolderDatastore } from '../../storage/datastore/folder-datastore.ts';
import { StreamWriter } from '../../storage/datastore/stream.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { findMounts } from './mount-paths.ts';
import { Catalog } from './pxar/catalog.ts';
import { writePxar } from './pxar/writer.ts';

const fileBytes = 24 * 1024 ** 2;
let folder: string;
let backup: StoredBackup;

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-mount-paths-');
  const [tree, archive] = [join(folder, 'tree'), join(folder, 'tree.tar')];
  for (const name of ['usr/lib/x', 'var/empty']) await mkdir(join(tree, name), { recursive: true });
  const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
  await writeFile(join(tree, 'big'), noise.update(Buffer.alloc(fileBytes)));
  await writeFile(join(tree, 'usr/lib/x/data'), 'saved');
  await symlink('usr/lib', join(tree, 'lib'));
  await run('tar', [
    '--create',
    '--file',
    archive,
    '--format=posix',
    '--sort=name',
    '--directory',
    tree,
    '.',
  ]);
  const store = new FolderDatastore(folder);
  const created = await store.begin({ type: 'ct', vmid: 100, time: 1 });
  const index = await created.beginIndex('root.pxar');
  const writer = new StreamWriter(index);
  const catalog = new Catalog({ write: async () => {} });
  await catalog.begin('root.pxar.didx');
  await writePxar(new ByteReader(createReadStream(archive)), writer, catalog);
  await writer.finish();
  await index.finish(writer.index);
  await created.finish();
  backup = await store.open(created.name);
}, 120_000);
afterAll(() => rm(folder, { recursive: true }));

test.each([
  [{}, { paths: {}, withoutFiles: [] }],
  [
    { mp0: 'local:1,mp=/lib/x', mp1: 'local:1,mp=/var/empty' },
    { paths: { mp0: '/usr/lib/x', mp1: '/var/empty' }, withoutFiles: ['mp1'] },
  ],
])(
  'finds the mount points %j in a deduplicated backup without reading a large file',
  async (mounts, expected) => {
    let readBytes = 0;
    const chunk = async (digest: string) => {
      const data = await backup.chunk(digest);
      readBytes += data.length;
      return data;
    };
    const counted = Object.assign(Object.create(backup), { chunk });
    expect(await findMounts(counted, mounts, new AbortController().signal)).toEqual(expected);
    expect(readBytes).toBeLessThan(fileBytes / 2);
  },
);
