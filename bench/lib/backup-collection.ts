/** Defines many containers, and writes their backups directly into the folders of two storages. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { clusterTls } from '@ryokan/server/cluster/pki/cluster-certificates.ts';
import { openConfigStore } from '@ryokan/server/config-store/config-store.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { encodeBlob } from '@ryokan/server/storage/datastore/blob.ts';
import { ChunkStore } from '@ryokan/server/storage/datastore/chunk-store.ts';
import { addChunk } from '@ryokan/server/storage/datastore/datastore.ts';
import { checksumInHeader, DynamicIndex, sha256 } from '@ryokan/server/storage/datastore/index-file.ts';
import {
  encodeManifest,
  entryOf,
  manifestFile,
  newManifest,
} from '@ryokan/server/storage/datastore/manifest.ts';
import { snapshotTime } from '@ryokan/server/storage/datastore/snapshots.ts';
import type { TestNode } from '../../test/support/node/node.ts';

export const backupsPerGuest = 3;
const guestsPerCommit = 25;

export const containerConfigOf = (vmid: number): string =>
  `arch: amd64\nhostname: ct${vmid}\nmemory: 64\nmeta: ctime=1700000000,rtime=1700000000000,uid=guest${vmid}\n`;

const backupTimes = () =>
  Array.from({ length: backupsPerGuest }, (_, day) => Math.floor(Date.now() / 1000) - (day + 1) * 86_400);

export async function defineContainers({ dataDir, name }: TestNode, vmids: readonly number[]): Promise<void> {
  const store = openConfigStore(join(dataDir, 'config.db'), { tls: () => clusterTls(dataPaths(dataDir)) });
  try {
    for (let at = 0; at < vmids.length; at += guestsPerCommit) {
      const writes = vmids.slice(at, at + guestsPerCommit).flatMap((vmid) => [
        { path: `nodes/${name}/lxc/${vmid}.conf`, text: containerConfigOf(vmid) },
        { path: `vmlist/${vmid}`, text: `lxc ${name}\n` },
      ]);
      await store.commit([], writes, { author: 'bench' });
    }
  } finally {
    await store.close();
  }
}

export function writeArchives(folder: string, vmids: readonly number[]): void {
  mkdirSync(folder, { recursive: true });
  for (const vmid of vmids) {
    const archive = gzipSync(tarOf('./etc/vzdump/pct.conf', containerConfigOf(vmid)));
    for (const time of backupTimes()) {
      const stamp = snapshotTime(time).slice(0, -1).replace(/[-:]/g, '_').replace('T', '-');
      writeFileSync(join(folder, `vzdump-lxc-${vmid}-${stamp}.tar.gz`), archive);
    }
  }
}

/** Returns an archive with one file of at most 512 bytes. Running tar for each guest would take most of the time. */
function tarOf(name: string, text: string): Buffer {
  const tar = Buffer.alloc(2048);
  const fields = { 0: name, 100: '0000644', 124: text.length.toString(8), 148: '        0', 257: 'ustar  ' };
  for (const [offset, value] of Object.entries(fields)) tar.write(value, Number(offset));
  tar.write(`${tar.reduce((sum, byte) => sum + byte, 0).toString(8)}\0`, 148);
  tar.write(text, 512);
  return tar;
}

/** Skips the syncs of a real backup. All backups share one chunk. */
export async function writeDeduplicated(folder: string, vmids: readonly number[]): Promise<void> {
  const content = Buffer.from('files');
  const index = new DynamicIndex();
  index.add((await addChunk(new ChunkStore(folder), content)).digest, content.length);
  const indexFile = index.encode(0, Buffer.alloc(16));
  for (const vmid of vmids) {
    const blob = await encodeBlob(Buffer.from(containerConfigOf(vmid)));
    const files = [
      entryOf('pct.conf.blob', blob.length, sha256(blob).toString('hex'), undefined),
      entryOf('root.tar.didx', index.size, checksumInHeader(indexFile), undefined),
    ];
    for (const time of backupTimes()) {
      const backup = join(folder, `ct/${vmid}/${snapshotTime(time)}`);
      mkdirSync(backup, { recursive: true });
      writeFileSync(join(backup, 'pct.conf.blob'), blob);
      writeFileSync(join(backup, 'root.tar.didx'), indexFile);
      const manifest = newManifest({ type: 'ct', vmid, time, files });
      writeFileSync(join(backup, manifestFile), await encodeManifest(manifest));
    }
  }
}
