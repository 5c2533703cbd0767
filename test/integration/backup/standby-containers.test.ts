/**
 * Tests standbys of containers whose backups have no change journal, like those of Proxmox VE.
 *
 * @module-tag safety
 */
import { createReadStream } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Catalog } from '../../../packages/server/src/backup/container/pxar/catalog.ts';
import { writePxar } from '../../../packages/server/src/backup/container/pxar/writer.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { StandbyBed } from '../../../packages/server/src/standby/testing/standby-testbed.ts';
import { StreamWriter } from '../../../packages/server/src/storage/datastore/stream.ts';
import { ByteReader } from '../../../packages/server/src/util/byte-reader.ts';

let site: StandbyBed;
let time = 1_700_000_000;
beforeEach(async () => {
  site = await StandbyBed.make();
});
afterEach(() => site.cleanup());

const config = `arch: amd64
hostname: web
ostype: unmanaged
rootfs: local-lvm:vm-100-disk-0,size=32M
mp0: local-lvm:vm-100-disk-1,mp=/cache,size=16M
mp1: /srv/shared,mp=/shared
`;

async function backUp(record: string, options = 'unprivileged: 1\n'): Promise<number> {
  const [tree, tar] = [join(site.bed.root, 'tree'), join(site.bed.root, 'tar')];
  await mkdir(join(tree, 'etc'), { recursive: true });
  await writeFile(join(tree, 'etc/record'), record);
  await run('tar', ['--format=posix', '--sort=name', '--numeric-owner', '-C', tree, '-cf', tar, '.']);
  const backup = await (await site.datastore('main')).begin({ type: 'ct', vmid: 100, time: ++time });
  await backup.addBlob('pct.conf', Buffer.from(config + options));
  const [archive, list] = [await backup.beginIndex('root.pxar'), await backup.beginIndex('catalog.pcat1')];
  const [files, names] = [new StreamWriter(archive), new StreamWriter(list)];
  const catalog = new Catalog(names);
  await catalog.begin('root.pxar.didx');
  await writePxar(new ByteReader(createReadStream(tar)), files, catalog);
  await Promise.all([files.finish(), names.finish()]);
  await archive.finish(files.index);
  await list.finish(names.index);
  await backup.finish();
  backup.close();
  return time;
}

async function record(): Promise<string> {
  const image = await site.services.storage.path(site.config().rootfs?.split(',')[0] ?? '');
  return (await run('debugfs', ['-R', 'cat /etc/record', image])).stdout;
}

const volumeCount = async () => (await site.services.storage.list('local', { vmid: 100 })).length;

test('replaces the volumes at each update, and leaves no old one behind', { timeout: 120_000 }, async () => {
  const first = await backUp('first');
  await site.update();
  expect(site.guests[0]?.omitted).toEqual(['mp0', 'mp1']);
  for (const text of ['second', 'third']) {
    await backUp(text);
    await site.update();
    expect([await record(), await volumeCount()]).toEqual([text, 2]);
  }
  await site.failOver({ time: first });
  expect([await record(), await volumeCount()]).toEqual(['first', 2]);
});

test('recovers from the death of an update at any step', { timeout: 300_000 }, async () => {
  await backUp('initial');
  await site.update();
  for (let step = 0, isComplete = false; !isComplete; step++) {
    await backUp(`step ${step}`);
    isComplete = await site.update(step);
    if (site.guests[0]?.state === 'standby') expect(await record()).toMatch(/^(?:initial|step \d+)$/);
    await site.update();
    expect([await record(), await volumeCount()]).toEqual([`step ${step}`, 2]);
  }
});

test('follows a privileged container only if the job allows it', { timeout: 60_000 }, async () => {
  await backUp('root', '');
  await expect(site.update()).rejects.toThrow('--allow-privileged 1');
  expect(await volumeCount()).toBe(0);
  await site.set({ 'allow-privileged': true });
  await site.update();
  expect(await record()).toBe('root');
});
