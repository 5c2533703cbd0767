/**
 * Tests interoperability of the Proxmox Backup Server format with a third-party implementation, in both
 * directions. See test/fixtures/datastore-peer.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { link, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { connect, createServer, type Server } from 'node:tls';
import { messageOf } from '@ryokan/api/errors.ts';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { Catalog } from '../../../packages/server/src/backup/container/pxar/catalog.ts';
import { filesAsTar, readPxar } from '../../../packages/server/src/backup/container/pxar/reader.ts';
import { writePxar } from '../../../packages/server/src/backup/container/pxar/writer.ts';
import {
  loadCertificate,
  type NodeCertificate,
} from '../../../packages/server/src/cluster/pki/node-certificate.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { DataKey, formatKeyFile } from '../../../packages/server/src/storage/datastore/data-key.ts';
import {
  addChunk,
  addZeros,
  type Datastore,
} from '../../../packages/server/src/storage/datastore/datastore.ts';
import { FolderDatastore } from '../../../packages/server/src/storage/datastore/folder-datastore.ts';
import {
  chunkSize,
  DynamicIndex,
  FixedIndex,
} from '../../../packages/server/src/storage/datastore/index-file.ts';
import { BackupServerApi } from '../../../packages/server/src/storage/datastore/pbs/api.ts';
import { ServerDatastore } from '../../../packages/server/src/storage/datastore/pbs/server-datastore.ts';
import { TestBackupServer } from '../../../packages/server/src/storage/datastore/pbs/testing/server-testbed.ts';
import { StoredStream } from '../../../packages/server/src/storage/datastore/stored-stream.ts';
import { StreamWriter } from '../../../packages/server/src/storage/datastore/stream.ts';
import { ByteReader } from '../../../packages/server/src/util/byte-reader.ts';
import { projectRoot } from '../../support/node/node.ts';

let folder: string;
let tree: string;
let certificate: NodeCertificate;
let skipReason: string | undefined;

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-peer-');
  certificate = await loadCertificate(join(folder, 'pki'), 'backup');
  tree = join(folder, 'tree');
  await mkdir(join(tree, 'etc/ssh'), { recursive: true });
  await writeFile(join(tree, 'etc/ssh/日本語'), 'text\n', { mode: 0o640 });
  await writeFile(join(tree, 'etc/empty'), '');
  await writeFile(join(tree, 'large'), large);
  await link(join(tree, 'large'), join(tree, 'twin'));
  await symlink('etc/ssh', join(tree, 'link'));
  await run('chown', ['7:8', join(tree, 'etc/empty')]);
  const env = { ...process.env, GOTOOLCHAIN: 'local' };
  const build = ['build', '-buildvcs=false', '-o', join(folder, 'peer'), '.'];
  await run('go', build, {
    cwd: join(projectRoot, 'test/fixtures/datastore-peer'),
    env,
    timeout: 240_000,
  }).catch((error: unknown) => {
    skipReason = `the other implementation cannot be built: ${messageOf(error)}`;
  });
}, 250_000);
afterAll(() => rm(folder, { recursive: true }));
beforeEach(({ skip }) => skip(skipReason !== undefined, skipReason));

interface Description {
  readonly files: Readonly<Record<string, string>>;
  readonly tree: readonly string[];
  readonly catalog: readonly string[];
}

const peer = async (...args: readonly string[]) =>
  (await run(join(folder, 'peer'), args, { timeout: 60_000 })).stdout;
const digestOf = (content: string | Buffer) => createHash('sha256').update(content).digest('hex');

const large = Buffer.alloc(9_000_000, 'not much variety');
const disk = Buffer.concat([
  Buffer.alloc(chunkSize, 'data'),
  Buffer.alloc(chunkSize),
  Buffer.from('the end'),
]);

/** Creates a backup that contains both a disk image and container files. Returns its name. */
async function backUp(store: Datastore): Promise<string> {
  const backup = await store.begin({ type: 'ct', vmid: 100, time: 1_700_000_000 });
  const image = await backup.beginIndex('drive-scsi0.img', disk.length);
  const blocks = new FixedIndex(disk.length);
  for (let chunk = 0; chunk < blocks.count; chunk++) {
    const content = disk.subarray(chunk * chunkSize, (chunk + 1) * chunkSize);
    blocks.set(chunk, (await (chunk === 1 ? addZeros(image, chunkSize) : addChunk(image, content))).digest);
  }
  await image.finish(blocks);
  await backup.addBlob('pct.conf', Buffer.from('hostname: demo\n'));
  const tar = join(folder, 'tar');
  await run('tar', ['--format=posix', '--sort=name', '--numeric-owner', '-C', tree, '-cf', tar, '.']);
  const [archive, list] = [await backup.beginIndex('root.pxar'), await backup.beginIndex('catalog.pcat1')];
  const [files, names] = [new StreamWriter(archive), new StreamWriter(list)];
  const catalog = new Catalog(names);
  await catalog.begin('root.pxar.didx');
  await writePxar(new ByteReader(createReadStream(tar)), files, catalog);
  await files.finish();
  await names.finish();
  await archive.finish(files.index);
  await list.finish(names.index);
  await backup.finish();
  backup.close();
  return backup.name;
}

function expectCompleteBackup(text: string): void {
  const found = JSON.parse(text) as Description;
  expect(found.files).toMatchObject({
    'drive-scsi0.img.fidx': digestOf(disk),
    'pct.conf.blob': digestOf('hostname: demo\n'),
  });
  expect(found.tree).toEqual([
    ...['/ 40755 0:0', '/etc 40755 0:0', `/etc/empty 100644 7:8 ${digestOf('')}`, '/etc/ssh 40755 0:0'],
    ...[`/etc/ssh/日本語 100640 0:0 ${digestOf('text\n')}`, `/large 100644 0:0 ${digestOf(large)}`],
    ...['/link 120777 0:0 -> etc/ssh', '/twin = large'],
  ]);
  const paths = found.tree.slice(1).map((line) => `/root.pxar.didx${line.replace(/ .*/, '')}`);
  expect(found.catalog).toEqual(['/root.pxar.didx', ...paths]);
}

test.each([
  ['plain', undefined],
  ['encrypted', DataKey.create()],
])(
  'exchanges directory datastores with the third-party implementation in both directions: %s',
  async (kind, key) => {
    const root = join(folder, kind);
    const store = new FolderDatastore(root, { key });
    const keyFile = join(folder, 'key');
    if (key) await writeFile(keyFile, formatKeyFile(key));
    const keys = key ? [keyFile] : [];
    expectCompleteBackup(await peer('folder', root, await backUp(store), ...keys));
    const peerBackupName = 'ct/101/2026-01-31T23:59:59Z';
    await peer('write', root, peerBackupName, tree, ...keys);
    const backup = await store.open(peerBackupName);
    const index = DynamicIndex.decode(await backup.index('root.pxar.didx'));
    const parts: Buffer[] = [];
    for await (const part of filesAsTar(readPxar(new StoredStream(backup, index))))
      parts.push(Buffer.from(part));
    backup.close();
    const [tar, out] = [join(root, 'tar'), join(root, 'out')];
    await mkdir(out);
    await writeFile(tar, Buffer.concat(parts));
    await run('tar', ['--same-owner', '-C', out, '-xpf', tar]);
    const listMetadata = async (location: string) =>
      (await run('find', ['.', '-printf', '%P %y %m %U:%G %s %T@ %l\n'], { cwd: location })).stdout
        .split('\n')
        .sort();
    expect(await listMetadata(out)).toEqual(await listMetadata(tree));
    await run('diff', ['-r', tree, out]);
  },
);

test('the third-party implementation downloads a backup that Ryokan uploaded to a backup server', async () => {
  const server = await TestBackupServer.start(certificate);
  const relay = await withConnectionHeader(server.port);
  try {
    const login = { username: server.token, password: server.secret };
    const location = { server: '127.0.0.1', port: server.port, fingerprint: server.fingerprint };
    const store = new ServerDatastore(new BackupServerApi(location, login), {
      store: 'store',
      key: undefined,
    });
    const url = `https://127.0.0.1:${(relay.address() as AddressInfo).port}/api2/json`;
    const token = `${server.token}:${encodeURIComponent(server.secret)}`;
    expectCompleteBackup(await peer('download', url, token, await backUp(store)));
  } finally {
    relay.close();
    await server.close();
  }
});

/**
 * Starts a relay that adds the `Connection: upgrade` header. The third-party library omits it, and Node.js
 * does not recognize an upgrade without it.
 */
async function withConnectionHeader(port: number): Promise<Server> {
  const relay = createServer(certificate, (client) => {
    const server = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    client.once('data', (head) => {
      server.write(
        head.toString('latin1').replace('\r\nUpgrade:', '\r\nConnection: upgrade\r\nUpgrade:'),
        'latin1',
      );
      client.pipe(server).pipe(client);
    });
    for (const socket of [client, server]) socket.on('error', () => {});
  });
  await new Promise<void>((resolve) => {
    relay.listen(0, '127.0.0.1', resolve);
  });
  return relay;
}
