/**
 * Checks the kernel client against a fake `rbd` command and sysfs. The labs ceph-failover and ceph-vms use the real ones.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, open, readdir, readFile, readlink, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { keylessSource } from '../../guests/qemu/confinement/keyless-source.ts';
import { tpmStatePath } from '../../guests/qemu/resources/tpm.ts';
import { testServices } from '../../node/testing/services.ts';
import * as slowdown from '../../util/slowdown.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { DeviceNeed, StorageDriver } from '../core/driver.ts';
import { unfenceableImages } from '../tools/rbd-sysfs.ts';
import { createRbdDriver } from './rbd.ts';

const disk = 'vm-100-disk-0';
let root: string;
let taskLog: string[];

/** The files `fsid` and `id` hold the IDs of the cluster and of every image. */
const program = (home: string) => `#!/bin/sh
[ $# -gt 4 ] || exit 0
shift 4
cd ${home}
echo "$*" >> calls
[ -e fail-$1 ] && exit $(grep . fail-$1 || echo 1)
devices=sys/bus/rbd/devices
case $1 in
  fsid) echo '{"fsid":"'$(cat fsid)'"}' ;;
  info) echo '{"id":"'$(cat id)'","size":4096,"features":["layering"],"flags":[]}' ;;
  snap) cat snapshots 2>/dev/null || echo '[{"id":4,"name":"one"}]' ;;
  status) cat status 2>/dev/null || echo '{"watchers":['$(cat $devices/*/watch 2>/dev/null | paste -sd,)']}' ;;
  listxattr) ls records ;;
  setxattr) touch records/$3 ;;
  rmxattr) rm records/$3 ;;
  lock) cat locks 2>/dev/null || echo '[]' ;;
  df) cat usage 2>/dev/null || echo '{"pools":[{"name":"guests","stats":{"stored":0,"max_avail":4096}}]}' ;;
  ls|trash) . ./listing ;;
  map) number=0; while [ -e dev/rbd$number ]; do number=$((number + 1)); done
    touch dev/rbd$number; mkdir $devices/$number; cd $devices/$number
    cp ${home}/fsid cluster_fsid; cp ${home}/id image_id; echo guests > pool; echo > pool_ns
    address=client$(wc -l < ${home}/calls); echo $address > client_addr; echo '{"address":"'$address'"}' > watch
    echo "monitor name=admin,$4 guests" > config_info
    image=\${2#*/}; echo \${image%@*} > name
    case $2 in *@*) echo \${2#*@} > current_snap; echo 4 > snap_id ;; *) echo - > current_snap ;; esac ;;
  unmap) [ -s $2 ] && echo 'rbd: unmap failed: (16) Device or resource busy' >&2 && exit 16
    rm -r $2 $devices/\${2##*rbd} ;;
esac
`;

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-ceph-'));
  taskLog = [];
  for (const name of ['rbd', 'ceph', 'rados', 'udevadm', 'modprobe'])
    await writeFile(join(root, name), program(root), { mode: 0o755 });
  for (const name of ['dev', 'records', 'sys/bus/rbd/devices', 'run/udev/control'])
    await mkdir(join(root, name), { recursive: true });
  await writeFile(join(root, 'id'), '10ab');
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  await rm(root, { recursive: true });
});

/** An empty `krbd` leaves the option out. */
const createDriver = (krbd = '1') =>
  createRbdDriver(
    {
      storage: 'ceph',
      type: 'rbd',
      properties: { pool: 'guests', monhost: 'monitor', ...(krbd && { krbd }) },
    },
    {
      runFolder: join(root, 'run'),
      secret: () => undefined,
      exclusive: (_name, work) => work(),
      logToTask: (line) => void taskLog.push(String(line)),
    },
    root,
  );

async function driverOf(fsid: string, krbd?: string): Promise<StorageDriver> {
  await writeFile(join(root, 'fsid'), fsid);
  const driver = createDriver(krbd);
  await driver.activate();
  return driver;
}

async function deviceOf(driver: StorageDriver, name = disk): Promise<string> {
  await driver.prepare?.(name);
  return basename(await readlink(driver.path(name)));
}

const mapped = () => [0, 1, 2, 3].filter((number) => existsSync(join(root, `dev/rbd${number}`)));

async function sourceForVm(driver: StorageDriver, need?: DeviceNeed) {
  const services = testServices({ storage: { driver: async () => driver }, settings: { node: 'pve1' } });
  return keylessSource(services, `ceph:${disk}`, driver.blockSource(disk), need);
}

it('gives a VM a device instead of the key by default, and leaves the tools on librbd', async () => {
  const driver = await driverOf('aaaa', '');
  const device = { driver: 'host_device', filename: join(root, 'dev/rbd-pve/aaaa/guests', disk) };
  expect([await sourceForVm(driver, 'planned'), mapped()]).toMatchObject([device, []]);
  expect([await sourceForVm(driver), mapped()]).toMatchObject([device, [0]]);
  expect(await calls()).toContain('--options noshare,rxbounce,ms_mode=prefer-crc');
  expect(await readdir(join(root, 'etc/udev/rules.d'))).toEqual(['61-ryokan-guest-disks.rules']);
  expect([driver.blockSource(disk).driver, await records(), taskLog]).toEqual([
    'rbd',
    [expect.any(String)],
    [],
  ]);
});

it('gives a VM the key with krbd 0', async () => {
  expect([(await sourceForVm(await driverOf('aaaa', '0'))).driver, mapped()]).toEqual(['rbd', []]);
});

it.each([
  ['has no client', () => rm(join(root, 'sys/bus/rbd'), { recursive: true }), /lacks the kernel module/],
  ['refuses the image', () => writeFile(join(root, 'fail-map'), ''), /cannot map/],
])('gives a VM the key and logs it if the kernel %s', async (_case, cause, reason) => {
  await cause();
  expect((await sourceForVm(await driverOf('aaaa', ''))).driver).toBe('rbd');
  expect(taskLog).toEqual([expect.stringMatching(reason)]);
});

it('does not fall back to the key if the kernel times out', async () => {
  await writeFile(join(root, 'fail-map'), '110');
  await expect(sourceForVm(await driverOf('aaaa', ''))).rejects.toThrow();
  expect(taskLog).toEqual([]);
});

it('does not fall back to the key if the client of a mapping cannot be recorded', async () => {
  await writeFile(join(root, 'fail-setxattr'), '');
  await expect(sourceForVm(await driverOf('aaaa', ''))).rejects.toThrow();
});

it('encrypts the traffic of the kernel client if librbd is configured to', async () => {
  const driver = await driverOf('aaaa', '');
  await rm(join(root, 'run/ceph.conf'));
  await writeFile(join(root, 'run/ceph.conf'), '[global]\n\tms client mode = secure\n');
  await sourceForVm(driver);
  expect(await calls()).toContain('ms_mode=secure');
});

it('grows an open image only if it is mapped, because librbd in QEMU does that itself', async () => {
  const driver = await driverOf('aaaa', '');
  await writeFile(join(root, 'usage'), '{"pools":[{"name":"guests","stats":{"stored":0,"max_avail":1e9}}]}');
  await driver.resize(disk, 8192, true);
  expect(await calls()).not.toContain('resize');
  await sourceForVm(driver);
  await driver.resize(disk, 8192, true);
  expect(await calls()).toContain('resize');
});

it('reports the clients of other nodes, but not an idle mapping of this one', async () => {
  const driver = await driverOf('aaaa', '');
  await sourceForVm(driver);
  await writeFile(join(root, 'locks'), '[{"address":"other"}]');
  expect(await driver.usage?.(disk)).toMatchObject({ clients: [], lockHolders: ['other'] });
  await using _opened = await open(join(root, 'dev/rbd0'));
  expect((await driver.usage?.(disk))?.clients).toHaveLength(1);
});

it('maps only the state of a TPM with krbd 0, and unmaps it with the guest', async () => {
  const driver = await driverOf('aaaa', '0');
  await driver.prepare?.(disk);
  expect(mapped()).toEqual([]);
  const storage = {
    driver: async () => driver,
    info: () => driver.info(disk),
    blockSource: async () => driver.blockSource(disk),
  };
  const path = await tpmStatePath({ services: testServices({ storage }) }, `ceph:${disk},version=v2.0`);
  expect(basename(await readlink(path ?? ''))).toBe('rbd0');
  expect(await readFile(join(root, 'calls'), 'utf8')).toContain(`map guests/${disk} --options noshare`);
  expect(driver.blockSource(disk).driver).toBe('rbd');
  await createDriver('0').release?.(100);
  expect(mapped()).toEqual([]);
});

it('keeps apart images with the same name in two clusters', async () => {
  const first = await driverOf('aaaa');
  expect(await deviceOf(first)).toBe('rbd0');
  const second = await driverOf('bbbb');
  expect([await deviceOf(second), await deviceOf(first)]).toEqual(['rbd1', 'rbd0']);
  expect(second.path(disk)).toBe(join(root, 'dev/rbd-pve/bbbb/guests', disk));
  await second.release?.(100);
  expect(mapped()).toEqual([0]);
});

it('does not reuse the mapping of an image that another node has renamed', async () => {
  const driver = await driverOf('aaaa');
  await deviceOf(driver);
  await writeFile(join(root, 'id'), '20cd');
  expect(await deviceOf(driver)).toBe('rbd1');
});

it('unmaps the images and snapshots of a guest, except those that are open', async () => {
  const driver = await driverOf('aaaa');
  await writeFile(join(root, 'dev', await deviceOf(driver, 'vm-100-disk-1')), 'open');
  await deviceOf(driver, 'vm-1000-disk-0');
  await deviceOf(driver);
  await driver.snapshotSource(disk, 'one');
  expect(mapped()).toEqual([0, 1, 2, 3]);
  await createDriver().release?.(100);
  expect(mapped()).toEqual([0, 1]);
  await expect(readlink(driver.path(disk))).rejects.toThrow(/ENOENT/);
  await expect(driver.remove('vm-100-disk-1')).rejects.toThrow(/in use/);
});

it('neither lists the pool nor measures an image without fast-diff for a single query', async () => {
  await (await driverOf('aaaa')).info(disk);
  await createDriver().release?.(100);
  expect(await readFile(join(root, 'calls'), 'utf8')).toBe(
    `fsid --format json\ninfo --format json guests/${disk}\n`,
  );
});

const setListing = (script: string) => writeFile(join(root, 'listing'), script);
const calls = () => readFile(join(root, 'calls'), 'utf8');

it('lists the pool despite a half-removed image, but not despite an unreadable one', async () => {
  const driver = await driverOf('aaaa');
  const row = `echo '[{"image":"${disk}","size":4096}]'`;
  await setListing(
    `${row}; echo 'rbd: error opening vm-1-disk-0: (2) No such file or directory' >&2; exit 2`,
  );
  expect(await driver.list()).toMatchObject([{ name: disk }]);
  await setListing(`${row}; echo 'rbd: error opening vm-1-disk-0: (5) Input/output error' >&2`);
  await expect(driver.list()).rejects.toThrow(/Input\/output error/);
  await setListing(`echo "rbd: error opening pool 'guests': (2) No such file or directory" >&2; exit 2`);
  await expect(driver.list()).rejects.toThrow(/pool 'guests'/);
});

it('lists the image of an interrupted removal as a leftover and removes it by its ID', async () => {
  const driver = await driverOf('aaaa');
  const row = { name: disk, deleted_at: 'Sat Dec  5 09:20:12 2026' };
  const rows = [
    { ...row, id: '1a', source: 'REMOVING' },
    { ...row, id: '2b', source: 'USER' },
  ];
  await setListing(`echo '${JSON.stringify(rows)}'`);
  const time = new Date(2026, 11, 5, 9, 20, 12).getTime() / 1000;
  expect(await driver.leftovers?.()).toMatchObject([{ name: `del_${disk}_1a`, vmid: 100, time }]);
  await driver.removeLeftover?.(`del_${disk}_1a`);
  expect(await calls()).toMatch(/^trash rm --no-progress guests\/1a\n$/m);
});

it('clones and removes a base image whose snapshot was left unprotected', async () => {
  const driver = await driverOf('aaaa');
  await setListing("echo '[]'");
  await writeFile(join(root, 'snapshots'), '[{"id":4,"name":"__base__","protected":"false"}]');
  await driver.linkedClone('base-100-disk-0', 101);
  await driver.remove('base-100-disk-0');
  expect((await calls()).match(/^snap (?!ls)\w+/gm)).toEqual(['snap protect', 'snap rm']);
});

it('keeps the snapshots of an image that another client has open', async () => {
  const driver = await driverOf('aaaa');
  await writeFile(join(root, 'status'), '{"watchers":[{"address":"192.0.2.1:0/1"}]}');
  await expect.soft(driver.remove(disk)).rejects.toThrow(/in use/);
  expect(await calls()).not.toContain('snap rm');
});

it.each([
  ['succeeds', true, 'exit 0'],
  ['is refused', true, 'exit 1'],
  ['is killed, as at its timeout', false, 'kill -KILL $$'],
])('if a read from the pool %s, isServingData returns %s', async (_outcome, expected, script) => {
  await writeFile(join(root, 'listing'), script);
  expect(await (await driverOf('one')).isServingData?.()).toBe(expected);
});

it('fences the holder of the lock even if its watch has expired', async () => {
  await writeFile(join(root, 'status'), '{"watchers":[{"address":"192.0.2.1:0/1"}]}');
  await writeFile(join(root, 'locks'), '[{"id":"auto 1","locker":"client.7","address":"192.0.2.2:0/2"}]');
  await (await driverOf('aaaa', '0')).seize?.(disk);
  expect((await calls()).match(/(?<=blocklist add )\S+(?= 31536000)/g)).toEqual([
    '192.0.2.1:0/1',
    '192.0.2.2:0/2',
  ]);
});

const blocklisted = async () => (await calls()).match(/(?<=blocklist add )\S+/g) ?? [];
const records = () => readdir(join(root, 'records'));
const attribute = (name: string) => join(root, 'sys/bus/rbd/devices/0', name);

it('records the client of a mapping until it is unmapped', async () => {
  const driver = await driverOf('aaaa');
  await deviceOf(driver);
  const address = (await readFile(attribute('client_addr'), 'utf8')).trim();
  expect(await records()).toEqual([`ryokan.client.${address}`]);
  expect(await unfenceableImages(root)).toEqual(new Set());
  await driver.release?.(100);
  expect(await records()).toEqual([]);
});

it('offers no device until its client is recorded', async () => {
  const driver = await driverOf('aaaa');
  await writeFile(join(root, 'fail-setxattr'), '');
  await expect(deviceOf(driver)).rejects.toThrow();
  await expect(readlink(driver.path(disk))).rejects.toThrow(/ENOENT/);
  await rm(join(root, 'fail-setxattr'));
  expect(await deviceOf(driver)).toBe('rbd0');
  expect(await records()).toHaveLength(1);
});

it('fences a recorded client that has neither a watch nor the lock, but no mapping of this node', async () => {
  const driver = await driverOf('aaaa');
  await deviceOf(driver);
  const own = await records();
  await writeFile(join(root, 'records/ryokan.client.failed'), '');
  await driver.seize?.(disk);
  expect(await blocklisted()).toEqual(['failed']);
  expect(await records()).toEqual(own);
});

it('fences no client if the confirmation fails after the clients were listed', async () => {
  await writeFile(join(root, 'status'), '{"watchers":[{"address":"watcher"}]}');
  const confirm = async () => Promise.reject(new Error(await calls()));
  await expect((await driverOf('aaaa', '0')).seize?.(disk, confirm)).rejects.toThrow(/lock ls/);
  expect(await blocklisted()).toEqual([]);
});

it('keeps the record of a client that could not be blocklisted', async () => {
  await writeFile(join(root, 'records/ryokan.client.failed'), '');
  await writeFile(join(root, 'fail-osd'), '');
  await expect((await driverOf('aaaa')).seize?.(disk)).rejects.toThrow();
  expect(await records()).toEqual(['ryokan.client.failed']);
});

it.each([
  ['1', ['librbd']],
  ['0', ['kernel', 'librbd']],
])('with krbd %s, fences these clients without a record: %s', async (krbd, expected) => {
  const watchers = '{"address":"kernel","cookie":18446462598732840961},{"address":"librbd","cookie":94000}';
  await writeFile(join(root, 'status'), `{"watchers":[${watchers}]}`);
  await writeFile(join(root, 'locks'), '[{"id":"auto 18446462598732840961","address":"kernel"}]');
  await (await driverOf('aaaa', krbd)).seize?.(disk);
  expect(await blocklisted()).toEqual(expected);
});

it('replaces a mapping that another node has fenced', async () => {
  const driver = await driverOf('aaaa');
  await deviceOf(driver);
  const before = await records();
  await rm(attribute('watch'));
  await deviceOf(driver);
  expect(mapped()).toEqual([0]);
  expect(await records()).toHaveLength(1);
  expect(await records()).not.toEqual(before);
});

it('waits for an open mapping to regain its watch, and rejects it if it does not', async () => {
  const driver = await driverOf('aaaa');
  await writeFile(join(root, 'dev', await deviceOf(driver)), 'open');
  await writeFile(join(root, 'status'), '{"watchers":[]}');
  const reconnect = async () => {
    await waitUntil(async () => /^unmap /m.test(await calls()), { intervalMs: 20 });
    await rm(join(root, 'status'));
  };
  const [device] = await Promise.all([deviceOf(driver), reconnect()]);
  expect([device, mapped()]).toEqual(['rbd0', [0]]);
  await rm(attribute('watch'));
  // The first timeout is that of the command, and the second that of the wait.
  vi.spyOn(slowdown, 'storageTimeoutFactor').mockReturnValueOnce(1).mockReturnValue(0);
  await expect(deviceOf(driver)).rejects.toThrow(/in use/);
});

it('uses a mapping of an earlier release without recording its shared client', async () => {
  const driver = await driverOf('aaaa');
  await deviceOf(driver);
  await writeFile(attribute('config_info'), 'monitor name=admin guests');
  for (const path of [driver.path(disk), ...(await records()).map((name) => join(root, 'records', name))])
    await rm(path);
  expect(await deviceOf(driver)).toBe('rbd0');
  expect(await records()).toEqual([]);
  expect(await unfenceableImages(root)).toEqual(new Set([`guests/${disk}`]));
});

it.each([
  ['listxattr', ['watcher', 'locker']],
  ['lock', ['watcher']],
  ['status', ['locker']],
  ['osd', ['watcher', 'locker']],
])('continues fencing and then rejects if the command %s fails', async (command, expected) => {
  await writeFile(join(root, 'status'), '{"watchers":[{"address":"watcher"}]}');
  await writeFile(join(root, 'locks'), '[{"address":"locker"}]');
  const driver = await driverOf('aaaa', '0');
  await writeFile(join(root, `fail-${command}`), '');
  await expect(driver.seize?.(disk)).rejects.toThrow();
  expect((await calls()).match(/(?<=blocklist add )\S+(?= 31536000)/g)).toEqual(expected);
});

it.each([
  [0, 4096],
  [1500, 500],
  [900, 0],
])('counts only the space below a pool quota of %i bytes as available', async (quota, available) => {
  const stats = { stored: 1000, max_avail: 4096, quota_bytes: quota };
  await writeFile(join(root, 'usage'), JSON.stringify({ pools: [{ name: 'guests', stats }] }));
  expect(await (await driverOf('aaaa')).status()).toMatchObject({ used: 1000, available });
});
