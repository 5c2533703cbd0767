/**
 * Protects the data of a locked original before a standby job overwrites it. Its disks get a backup. If some of them are
 * lost, the others cannot be backed up, and are kept as unused disks instead.
 */
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { beginSnapshot } from '../backup/core/new-backup.ts';
import { volumesIn } from '../backup/core/replaced-volumes.ts';
import { planRun } from '../backup/core/run-plan.ts';
import { withStoredBackup } from '../backup/core/source.ts';
import type { SiteFacts } from '../backup/core/standby-blobs.ts';
import { backsUpEncryptedDisk, requireAutomaticKey } from '../backup/keep/encryption.ts';
import { receivedKey } from '../backup/keep/failback-key.ts';
import { isLost } from '../backup/restore/replaced-guest.ts';
import { backupStrategies } from '../backup/strategies.ts';
import type { ConfigProperties, GuestConfigFile } from '../guests/core/config/config-file.ts';
import type { StandbyMark } from '../guests/core/config/standby-mark.ts';
import { addUnused } from '../guests/core/copy/volume-switch.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { Guest, LockedGuest } from '../guests/guest.ts';
import { retainKey } from '../storage/core/driver-host.ts';
import { encryptionKeyOf, type StoredBackup } from '../storage/datastore/datastore.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { StandbyJobConfig } from './job.ts';
import { pointsDatastore } from './points.ts';
import { type FollowedGuest, nowSeconds } from './records.ts';

const isExcluded = (text = ''): boolean => /(?:^|,)backup=(?:0|no|off|false)(?:,|$)/.test(text);

export const withoutKeys = (file: GuestConfigFile, keys: readonly string[]): GuestConfigFile => ({
  ...file,
  properties: Object.fromEntries(Object.entries(file.properties).filter(([key]) => !keys.includes(key))),
});

/** Maps the key of each volume, including the cloud-init drive, to its storage. */
export const storagesOf = ({ driver, config }: Guest): Record<string, string> =>
  Object.fromEntries(
    Object.entries(config.properties).flatMap(([key, text]) => {
      const storage = driver.config.isVolumeKey(key) && /^([\w.-]+):(?!iso\/)/.exec(text)?.[1];
      return storage ? [[key, storage]] : [];
    }),
  );

/** Returns the disks and ISO images that their storages report as missing. `hasData` marks those that a backup would read. */
export async function lostVolumes(
  services: GuestServices,
  { driver, config: { properties } }: Guest,
): Promise<{ key: string; volid: string; hasData: boolean }[]> {
  const disks = volumesIn(driver, properties).map((use) => ({
    ...use,
    hasData: !driver.config.unusedKeys.includes(use.key) && !isExcluded(properties[use.key]),
  }));
  const images = Object.entries(properties).flatMap(([key, text]) => {
    const volid = driver.config.isVolumeKey(key) && /^[^:,]+:iso\/[^,]+/.exec(text)?.[0];
    return volid ? { key, volid, hasData: false } : [];
  });
  const lost = [];
  for (const volume of [...disks, ...images]) if (await isLost(services, volume.volid)) lost.push(volume);
  return lost;
}

/** Returns the volume ID of the backup. With the key of the `incoming` backup, the two share their chunks. */
export async function backUpOriginal(
  services: GuestServices,
  job: StandbyJobConfig,
  guest: LockedGuest,
  { incoming, sourceKey }: { readonly incoming: StoredBackup | undefined } & Pick<FollowedGuest, 'sourceKey'>,
  task: TaskContext,
): Promise<string> {
  const { store } = services;
  const { type, vmid } = guest;
  const { writer } = backupStrategies[type];
  const storage = job.points;
  const datastore = await pointsDatastore(services, job);
  const inherited = (incoming && encryptionKeyOf(incoming)) ?? receivedKey(store, sourceKey);
  const fallbackKey =
    inherited ?? (backsUpEncryptedDisk(store, vmid) ? requireAutomaticKey(store, storage) : undefined);
  if (fallbackKey) await retainKey(store, fallbackKey, 'standby');
  const request = { type: writer.datastoreType, vmid, time: nowSeconds(), fallbackKey };
  const settings = planRun({ storage, mode: 'stop', stdexcludes: false }, {}).settings(services.storage);
  const hooks = { async beforePause() {}, async beforeResume() {}, async afterResume() {} };
  const backup = await beginSnapshot(services, storage, datastore, request, task);
  await writer
    .writeDeduplicated(
      services,
      { guest, settings, begin: new Date(), restart: false, hooks },
      { storage, datastore, backup },
      task,
    )
    .finally(() => backup.close());
  return formatVolumeId(storage, `backup/${backup.name}`);
}

/** Each comparison costs a request to the source. The other site's recovery points are among its newest backups. */
const maxComparisons = 30;

/** Returns true if the source has a backup of its guest `vmid` with exactly the volumes of the local backup `volid`. */
export async function sourceHasSameData(
  { storage }: GuestServices,
  job: StandbyJobConfig,
  vmid: number,
  volid: string,
): Promise<boolean> {
  const checksumsOf = (backup: string) =>
    withStoredBackup(storage, backup, async ({ files }) =>
      files.flatMap(({ filename, csum }) => (filename.endsWith('idx') ? `${filename} ${csum}` : [])),
    );
  const own = await checksumsOf(volid);
  // A backup that cannot be read proves nothing.
  const offered = await storage.list(job.source, { content: 'backup', vmid }).catch(() => []);
  const candidates = offered
    .filter(({ unreadable, verified }) => !unreadable && verified !== 'failed')
    .sort((a, b) => (b.ctime ?? 0) - (a.ctime ?? 0));
  for (const candidate of candidates.slice(0, maxComparisons)) {
    const theirs = await checksumsOf(candidate.volid).catch(() => undefined);
    if (theirs && own.every((checksum) => theirs.includes(checksum))) return true;
  }
  return false;
}

/**
 * Returns the config entries of the original's volumes that the other site never received, although its backup has data
 * under their keys (`backedUp`). That data began as an empty volume there.
 */
export function volumesToPark(
  { driver, config: { properties } }: Guest,
  guest: FollowedGuest,
  backedUp: readonly string[],
  { received, omitted }: SiteFacts,
): ConfigProperties {
  const { mark } = guest;
  if (mark?.site === undefined) return {};
  const neverLeft = (key: string) => {
    if (received) return !received.includes(key);
    // A mount point with an ID mapping is listed for that option, although its data has arrived.
    return isExcluded(properties[key]) || (!!omitted?.includes(key) && !properties[key]?.includes('idmap='));
  };
  // At a second site whose guest has failed back, it is the local volume that began empty.
  const isPlaceholder = (key: string) =>
    guest.takenFrom !== undefined &&
    !guest.isFailback &&
    (guest.received ? !guest.received.includes(key) : !!guest.omitted?.includes(key));
  const own = volumesIn(driver, properties).filter(({ key, volid }) => {
    const earlier = mark.parked?.[key];
    if (earlier !== undefined) return driver.config.volumeOf(key, earlier) === volid;
    return backedUp.includes(key) && !mark.volumes?.includes(volid) && neverLeft(key) && !isPlaceholder(key);
  });
  return Object.fromEntries(
    own.flatMap(({ key }) => (key === 'rootfs' ? [] : [[key, properties[key] ?? '']])),
  );
}

/** Makes the volumes with these keys unused disks, which no update writes. */
export function withDetached({ driver }: Guest, file: GuestConfigFile, keys: readonly string[]) {
  return volumesIn(driver, file.properties)
    .filter(({ key }) => keys.includes(key))
    .reduce((edited, { volid }) => addUnused(driver.config, edited, volid), withoutKeys(file, keys));
}

/** Attaches the parked volumes again. The volumes that the other site has sent in their place become unused disks. */
export function withParkedVolumes(
  guest: Guest,
  parked: StandbyMark['parked'] = {},
  task: Pick<TaskContext, 'warn'>,
): GuestConfigFile {
  const { driver, vmid } = guest;
  let file = guest.config;
  for (const [key, text] of Object.entries(parked)) {
    const volid = driver.config.volumeOf(key, text) ?? '';
    const uses = volumesIn(driver, file.properties);
    const unusedKey = uses.find(
      (use) => use.volid === volid && driver.config.unusedKeys.includes(use.key),
    )?.key;
    // The user has removed the volume, or attached it elsewhere.
    if (unusedKey === undefined) continue;
    const other = uses.find((use) => use.key === key)?.volid;
    file = withDetached(guest, withoutKeys(file, [unusedKey]), [key]);
    file = { ...file, properties: { ...file.properties, [key]: text } };
    if (other !== undefined)
      task.warn(
        msg`[standby.ownVolumeKept] ${key} of guest ${vmid} keeps its own volume '${volid}', because the other site never received its data. What that site has written there is on the unused disk '${other}'`,
      );
  }
  return file;
}
