/** Lists LUNs from a fake sysfs, in which one LUN is reachable through two sessions as sdb and sdc. */
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { StorageDriver } from '../core/driver.ts';
import { createIscsiDriver } from './iscsi.ts';

const target = 'iqn.2003-01.org.example:disks';
const name = '0.0.1.scsi-36001405a';
let root: string;
let driver: StorageDriver;

async function put(path: string, text = ''): Promise<void> {
  await mkdir(dirname(join(root, path)), { recursive: true });
  await writeFile(join(root, path), `${text}\n`);
}

async function addDevice(device: string): Promise<void> {
  await put(`dev/${device}`);
  await put(`sys/class/block/${device}/size`, '2048');
  await mkdir(join(root, `sys/class/block/${device}/holders`));
}

const byId = (link: string) => join(root, 'dev/disk/by-id', link);
const link = (id: string, device: string) => symlink(`../../${device}`, byId(id));

async function stack(uuid: string): Promise<void> {
  await addDevice('dm-0');
  await put('sys/class/block/dm-0/dm/uuid', uuid);
  await link(`dm-uuid-${uuid}`, 'dm-0');
  for (const disk of ['sdb', 'sdc']) await put(`sys/class/block/${disk}/holders/dm-0`);
}

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-luns-'));
  await mkdir(byId(''), { recursive: true });
  for (const [host, disk] of ['sdb', 'sdc'].entries()) {
    const session = `sys/class/iscsi_session/session${host + 1}`;
    await put(`${session}/targetname`, target);
    await put(`${session}/device/target${host}:0:0/${host}:0:0:1/block/${disk}`);
    await addDevice(disk);
  }
  driver = createIscsiDriver(
    { storage: 'san', type: 'iscsi', properties: { portal: 'san', target } },
    { runFolder: root, secret: () => undefined, exclusive: (_name, work) => work() },
    root,
  );
});
afterEach(() => rm(root, { recursive: true }));

it('lists a LUN once and does not take a logical volume for a multipath device', async () => {
  await link('scsi-36001405a', 'sdc');
  await stack('LVM-abcdef');
  expect(await driver.list()).toMatchObject([{ name, size: 1024 ** 2 }]);
  expect(driver.path(name)).toBe(byId('scsi-36001405a'));
});

it('uses the multipath device although the link of the LUN points to one path', async () => {
  await link('scsi-36001405a', 'sdb');
  await stack('mpath-36001405a');
  expect(await driver.list()).toMatchObject([{ name }]);
  expect(driver.path(name)).toBe(byId('dm-uuid-mpath-36001405a'));
  expect((await driver.info('0.0.1.dm-uuid-mpath-36001405a')).size).toBe(1024 ** 2);
});

it('lists a LUN whose link has moved to the multipath device', async () => {
  await link('scsi-36001405a', 'dm-0');
  await stack('mpath-36001405a');
  expect(await driver.list()).toMatchObject([{ name, size: 1024 ** 2 }]);
});

it('reports a write-protected target as read-only', async () => {
  await link('scsi-36001405a', 'sdb');
  expect((await driver.status()).readOnly).toBeUndefined();
  for (const disk of ['sdb', 'sdc']) await put(`sys/class/block/${disk}/ro`, '1');
  expect((await driver.status()).readOnly).toBe(true);
});
