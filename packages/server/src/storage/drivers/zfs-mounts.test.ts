/**
 * Checks imports and mounts against fake `zfs` and `zpool` commands with the messages of OpenZFS.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { createZfsDriver } from './zfspool.ts';

const guid = '15451357997522795478';
const volume = 'subvol-100-disk-0';
const dataset = `tank/guests/${volume}`;
let folder: string;

/** The state is in files: `imported`, `unplugged`, `mounted-NAME` and `mountpoint-NAME`. */
const program = (home: string) => `#!/bin/sh
cd ${home}
[ $1 = list ] || echo "$*" >> calls
if [ $1 = import ]; then
  [ -e unplugged ] && echo "cannot import '$5': no such pool available" >&2 && exit 1
  touch imported
fi
if [ ! -e imported ]; then
  [ $5 = guid ] && echo "cannot open 'tank': no such pool" >&2 && exit 1
  echo "cannot open 'tank': dataset does not exist" >&2 && exit 1
fi
case "$1 $5" in
  "list guid") echo ${guid} ;;
  "list name") echo ${dataset}@one ;;
  "list name,mountpoint,"*) shift 5; for name; do
    [ -e mounted-\${name##*/} ] && mounted=yes || mounted=no
    printf '%s\\t%s\\t%s\\ton\\n' $name $(cat mountpoint-\${name##*/} 2>/dev/null || echo ${home}/$name) $mounted
  done ;;
  "list name,"*) printf '${dataset}\\t-\\t0\\t0\\t0\\t-\\t1\\n' ;;
  mount*) touch mounted-\${2##*/} ;;
  unmount*) rm mounted-\${2##*/} ;;
esac
`;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-zfs-'));
  for (const name of ['zfs', 'zpool']) await writeFile(join(folder, name), program(folder), { mode: 0o755 });
  await set('calls');
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(folder, { recursive: true });
});

const set = (name: string, text = '') => writeFile(join(folder, name), text);
const changes = async () => (await readFile(join(folder, 'calls'), 'utf8')).split('\n').filter(Boolean);
const createDriver = () =>
  createZfsDriver(
    { storage: 'tank', type: 'zfspool', properties: { pool: 'tank/guests' } },
    {
      runFolder: folder,
      stateFolder: join(folder, 'state'),
      secret: () => undefined,
      exclusive: (_name, work) => work(),
    },
  );

async function activeDriver() {
  await set('imported');
  const driver = createDriver();
  await driver.activate();
  await set('calls');
  return driver;
}

async function reboot(): Promise<void> {
  for (const name of ['imported', 'mounted-tank', 'mounted-guests']) await rm(join(folder, name));
}

it('does not import a pool that this node has never used', async () => {
  await expect(createDriver().activate()).rejects.toThrow(/Import its pool first/);
  expect(await changes()).toEqual([]);
});

it('imports a known pool by its GUID and mounts only the datasets of the storage', async () => {
  const driver = await activeDriver();
  await reboot();
  await createDriver().activate();
  await driver.activate();
  expect(await changes()).toEqual([`import -N -o cachefile=none ${guid}`, 'mount tank', 'mount tank/guests']);
});

it('reports why an import failed and does not scan the disks for every query', async () => {
  const driver = await activeDriver();
  await reboot();
  await set('unplugged');
  for (const _ of [1, 2]) await expect(driver.activate()).rejects.toThrow(/no such pool available/);
  expect(await changes()).toHaveLength(1);
});

it('mounts nothing over the files of the host', async () => {
  const driver = await activeDriver();
  await reboot();
  await mkdir(join(folder, 'tank/host-files'), { recursive: true });
  await driver.activate();
  await set(`mountpoint-${volume}`, join(folder, 'elsewhere'));
  await expect(driver.prepare?.(volume)).rejects.toThrow(/has the mount point/);
  expect((await changes()).slice(1)).toEqual(['mount tank/guests']);
});

it('unmounts a container volume after a rollback and mounts it before its next use', async () => {
  const driver = await activeDriver();
  await set(`mounted-${volume}`);
  await driver.snapshotRollback(volume, 'one');
  await driver.prepare?.(volume);
  await driver.prepare?.(volume);
  expect(await changes()).toEqual([
    `destroy ${dataset}@__sent__`,
    `rollback ${dataset}@one`,
    `unmount ${dataset}`,
    `mount ${dataset}`,
  ]);
});

it('refuses a container volume that is mounted elsewhere or hidden by another mount', async () => {
  const driver = await activeDriver();
  await set(`mounted-${volume}`);
  await mkdir(join(folder, dataset), { recursive: true });
  await expect(driver.prepare?.(volume)).rejects.toThrow(/another mount hides/);
  await set(`mountpoint-${volume}`, join(folder, 'elsewhere'));
  await expect(driver.prepare?.(volume)).rejects.toThrow(/has the mount point/);
});

it('refuses the empty directory of a snapshot that ZFS has failed to mount', async () => {
  const driver = await activeDriver();
  const snapshot = join(folder, dataset, '.zfs/snapshot/one');
  await mkdir(snapshot, { recursive: true });
  await expect(driver.snapshotSource(volume, 'one')).rejects.toThrow(/did not mount the snapshot/);

  await rm(join(folder, `mounted-${volume}`));
  await writeFile(join(snapshot, 'data'), '');
  expect((await driver.snapshotSource(volume, 'one')).source.filename).toBe(snapshot);
});
