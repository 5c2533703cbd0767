/**
 * Adopts the guests of a failed Proxmox VE host in place. The disks are the only copy, so the task has no undo and
 * never registers a locked, incomplete guest. A disk is set aside before its storage is added, and stays so until a
 * guest refers to it. After a failure, the same request continues the work.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { formatVolumeId, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { joinSentences, joinTexts, msg, textIn } from '@ryokan/api/text.ts';
import { importedBackupState } from '../../backup/core/ownership.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type ConfigProperties, serializeConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestLabel, guestOwner, registerGuest } from '../../guests/core/guest-store.ts';
import { identityOf, withAdoptedUid } from '../../guests/core/identity.ts';
import { cloudInitKey, createCloudInitDrive } from '../../guests/qemu/cloud-init/drive.ts';
import { markImportedConfig } from '../../guests/qemu/command-line/hardware-version.ts';
import { formatDrive } from '../../guests/qemu/drive-value.ts';
import { createDefinition } from '../../storage/core/config/definitions.ts';
import { watchSeconds, writeStamp } from '../../storage/deletion/disk-activity.ts';
import { type SetAsideRecord, SetAsideRecords } from '../../storage/deletion/set-aside-records.ts';
import { findVolumeUsers } from '../../storage/deletion/volume-users.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { withInstanceId } from '../assistant/cloud-init.ts';
import { grantBindMounts } from '../conversion/host-resources.ts';
import { convertOldConfig } from './convert-config.ts';
import { assertAdoptable, imagePath, inUseError } from './disk-checks.ts';
import { adoptedInstanceId } from './instance-id.ts';
import { oldGuests } from './old-guests.ts';
import { assertHostsSilent } from './old-hosts.ts';
import type { FoundStorage } from './old-storages.ts';
import { type AdoptionPlan, firewallOf, type PlannedGuest, type PlannedVolume } from './plan.ts';

/** Throws unless all guests are ready, and the user has named every host that could run them and accepted the risks. */
export async function assertAdoptionReady(
  { db, guests, hosts, risks }: AdoptionPlan,
  confirmed: { readonly 'hosts-are-off'?: string; readonly 'accept-risk'?: boolean },
): Promise<void> {
  for (const { old, notes } of guests) {
    const reasons = notes.flatMap((note) =>
      note.level === 'blocker' ? (textIn(note, 'message') ?? []) : [],
    );
    if (reasons.length > 0)
      throw new RyokanError(
        'state',
        msg`[adopt.blocked] cannot adopt guest ${old.vmid}: ${joinSentences(reasons)} To adopt only other guests, use --vmids`,
      );
  }
  if (hosts.some((host) => !splitList(confirmed['hosts-are-off'] ?? '').includes(host)))
    throw new RyokanError(
      'state',
      msg`[adopt.unconfirmed] two hosts that use the same disk destroy its data. Make sure that the old hosts are off or reinstalled and cannot start these guests again. Then confirm with --hosts-are-off ${hosts.join(',')}`,
    );
  await assertHostsSilent(db, hosts);
  if (risks.length > 0 && !confirmed['accept-risk'])
    throw new RyokanError(
      'state',
      msg`[adopt.uncertain] ${joinSentences(risks)} If another host still uses a disk, starting its guest here destroys its data. Cut the other hosts off from the storage, then confirm with --accept-risk`,
    );
}

/** Tests replace `watch`, the time during which shared disks must stay unchanged. */
export async function adoptGuests(
  services: GuestServices,
  plan: AdoptionPlan,
  task: TaskContext,
  watch: () => Promise<void> = () => sleep(watchSeconds * 1000, undefined, { signal: task.signal }),
): Promise<void> {
  const volumes = plan.guests.filter(({ state }) => state !== 'present').flatMap((guest) => guest.volumes);
  for (const storage of new Map(volumes.map(({ storage }) => [storage.config.storage, storage])).values())
    await protectAndAdd(services, plan, storage, task);
  await assertIdle(services, volumes, task, watch);
  for (const [index, guest] of plan.guests.entries()) {
    task.signal.throwIfAborted();
    task.progress(index / plan.guests.length);
    if (guest.state !== 'present') await adoptGuest(services, plan, guest, task);
    else {
      await endProtection(
        services,
        guest.vmid,
        guest.volumes.flatMap(({ storage, volid }) => (storage.isNew ? [] : volid)),
      );
      task.log(msg`[adopt.present] guest ${guest.old.vmid} already exists here with the VMID ${guest.vmid}`);
    }
  }
}

const protection = (): SetAsideRecord => ({
  reason: msg`[adopt.setAside] it belongs to a former Proxmox VE host, and no adopted guest uses it`,
  time: Math.floor(Date.now() / 1000),
  isSeparated: true,
});

const recordsOf = ({ store, settings, storage }: GuestServices, volid: string) =>
  new SetAsideRecords(store, settings.node, storage.config(parseVolumeId(volid).storage));

async function protectAndAdd(
  { store, paths, settings: { node } }: GuestServices,
  { db }: AdoptionPlan,
  { config, isNew, volumes, usersOf }: FoundStorage,
  task: TaskContext,
): Promise<void> {
  const records = new SetAsideRecords(store, node, config);
  const oldVmids = new Set(oldGuests(db).map(({ vmid }) => vmid));
  for (const { name, content, vmid } of volumes) {
    if (content !== 'images' || vmid === undefined || records.find(name)?.isSeparated) continue;
    const volid = formatVolumeId(config.storage, name);
    // On a storage that is in use, a task may just have created a volume for one of this cluster's guests.
    const isOld = isNew || oldVmids.has(vmid) || !(guestOwner(store, vmid) || records.find(name));
    if (isOld && usersOf(volid).length === 0) await records.write(volid, protection());
  }
  if (!isNew) return;
  await createDefinition(
    { store, paths, node, author: task.user },
    config.type,
    config.storage,
    config.properties,
  );
  task.log(msg`[adopt.storageAdded] added the storage '${config.storage}'`);
}

/** Repeats the checks of the plan with activated volumes, and watches those that another host can reach. */
async function assertIdle(
  services: GuestServices,
  volumes: readonly PlannedVolume[],
  task: TaskContext,
  watch: () => Promise<void>,
): Promise<void> {
  const stamps = new Map<string, string>();
  for (const { storage, info } of volumes.filter((volume) => volume.info.content === 'images')) {
    // The plan has asked Ceph for the clients of each image. Mapping one would add this node to them.
    if (storage.config.type === 'rbd') continue;
    const driver = await services.storage.driver(storage.config.storage);
    // Preparing a file would change its owner while another host may be using it.
    if (imagePath(driver, info) === undefined) await driver.prepare?.(info.name);
    const path = imagePath(driver, info);
    if (path !== undefined) await assertAdoptable(path, info.format, task.signal);
    if (!storage.isShared) continue;
    if (path !== undefined) stamps.set(path, await writeStamp(path, task.signal));
    else task.warn(msg`[adopt.notWatched] cannot check whether another host writes to '${info.name}'`);
  }
  if (stamps.size === 0) return;
  task.log(
    msg`[adopt.watching] watching the shared disks for ${watchSeconds} seconds for writes of other hosts`,
  );
  await watch();
  for (const [path, stamp] of stamps)
    if ((await writeStamp(path, task.signal)) !== stamp) throw inUseError(path);
}

async function adoptGuest(
  services: GuestServices,
  { db }: AdoptionPlan,
  guest: PlannedGuest,
  task: TaskContext,
): Promise<void> {
  const { old, vmid, volumes, notes } = guest;
  const { store, settings, storage } = services;
  const renamed = new Map<string, string>();
  for (const { volid, renameTo } of volumes) {
    if (renameTo === undefined || renamed.has(volid)) continue;
    const newVolid = await storage.rename(volid, vmid, { name: renameTo, withSnapshots: true });
    await recordsOf(services, newVolid).write(newVolid, protection());
    renamed.set(volid, newVolid);
    task.log(msg`[adopt.renamed] renamed '${volid}' to '${newVolid}'`);
  }
  const volids = new Map(volumes.map(({ oldVolid, volid }) => [oldVolid, renamed.get(volid) ?? volid]));
  const { file } = await convertOldConfig(services, old, volids);
  await grantBindMounts(services, old.type, file.properties, task.user);
  const instanceId = await adoptedInstanceId(services, file, task);
  const complete = await withCloudInitDrive(services, guest, file.properties, task);
  const properties = withAdoptedUid(
    store,
    await withInstanceId({ services, task, vmid }, complete, instanceId),
    identityOf(file.properties).uid,
  );
  const text = serializeConfigFile({ ...file, properties }, old.type);
  const rules = firewallOf(db, old)?.text;
  await registerGuest(
    store,
    old.type,
    settings.node,
    vmid,
    old.type === 'qemu' ? markImportedConfig(text) : text,
    task.user,
    {
      relatedWrites: [
        importedBackupState(vmid, identityOf(properties)),
        ...(rules === undefined ? [] : [{ path: catalog.guestFirewall.path(vmid), text: rules }]),
      ],
    },
  );
  await endProtection(services, vmid, [...volids.values()]);
  task.log(msg`[adopt.adopted] adopted ${guestLabel(old.type)} ${vmid}`);
  for (const note of notes)
    (note.level === 'info' ? task.log : task.warn).call(
      task,
      joinTexts(
        [`${guestLabel(old.type)} ${vmid}`, ...(note.key ? [note.key] : []), textIn(note, 'message') ?? ''],
        ': ',
      ),
    );
}

/** Replaces a lost cloud-init drive next to the VM's disks. Replication, for example, never copies that drive. */
async function withCloudInitDrive(
  services: GuestServices,
  { old, vmid, volumes }: PlannedGuest,
  properties: ConfigProperties,
  task: TaskContext,
): Promise<ConfigProperties> {
  const key = cloudInitKey(old.file.properties);
  const storage = volumes.find(({ info }) => info.content === 'images')?.storage.config.storage;
  if (key === undefined || storage === undefined || cloudInitKey(properties) !== undefined) return properties;
  try {
    // The failure of a later guest must not remove the drive. A repeated adoption reuses it.
    const context = { log: task.log.bind(task), undo: () => {} };
    const drive = await createCloudInitDrive(services, vmid, { file: 'none' }, storage, context);
    return { ...properties, [key]: formatDrive(key, drive) };
  } catch (error) {
    task.warn(
      msg`[adopt.noCloudInit] Add a cloud-init drive to VM ${vmid} before you start it. It could not be created: ${textOf(error)}`,
    );
    return properties;
  }
}

/** A guest that was restored from a backup has other disks, so the old ones stay protected. */
async function endProtection(
  services: GuestServices,
  vmid: number,
  volids: readonly string[],
): Promise<void> {
  for (const volid of volids)
    if (findVolumeUsers(services, volid).some((user) => user.vmid === vmid && user.isSameVolume))
      await recordsOf(services, volid).drop(parseVolumeId(volid).name);
}
