/** Removes a listed volume through the ordinary API methods, so that their permission checks and guards apply. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { lxcConfigGet, lxcConfigSet } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuConfigGet, qemuConfigSet } from '@ryokan/api/methods/qemu/qemu.ts';
import { volumeDelete } from '@ryokan/api/methods/storage/storage.ts';
import { parseVolumeId, tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg, textIn } from '@ryokan/api/text.ts';
import { versionOf } from '../backup/keep/backup-facts.ts';
import { inspectBackups } from '../backup/keep/inspection.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { requireGuestOwner } from '../guests/core/guest-store.ts';
import { assertDiskIdle, assertLongIdle } from '../storage/deletion/disk-activity.ts';
import { findVolumeUsers } from '../storage/deletion/volume-users.ts';
import type { TaskContext } from '../tasks/task.ts';
import { type AttributedBackup, attributeConfirmed, readBackups } from './backups.ts';
import { type ReclaimContext, reclaimReport } from './report.ts';

const notReclaimable = (volid: string, obstacle?: AnyText) =>
  new RyokanError(
    'state',
    obstacle
      ? msg`[storage.volumeNotRemoved] volume '${volid}' was not removed: ${obstacle}`
      : msg`[reclaim.notListed] '${volid}' was not removed, because it is not reclaimable on this node now. For the current list, run: pvesm reclaimable`,
  );

/** The list that the user has seen may be outdated. */
export async function assertReclaimable(
  context: ReclaimContext,
  services: GuestServices,
  volid: string,
  acceptsUnknown = false,
): Promise<void> {
  await rereadBackups(services, volid);
  const { items, unknown, unchecked } = await reclaimReport(context, { only: parseVolumeId(volid).storage });
  if (items.some(({ name }) => name === volid)) return;
  const item = unknown?.find(({ name }) => name === volid);
  if (!item) {
    const obstacle = unchecked.find(({ name }) => name === volid);
    throw notReclaimable(volid, obstacle && textIn(obstacle, 'reason'));
  }
  if (item.kind === 'unknown-disk') await assertLongIdle(services.storage, volid);
  if (!acceptsUnknown)
    throw new RyokanError(
      'state',
      msg`[reclaim.unknownOrigin] '${volid}' was not removed, because its origin is unknown and it may belong to another host. If you are sure that nothing needs it, repeat the command with --unknown-origin 1`,
    );
}

/**
 * Corrects the index, on which the report relies, for the backups that have the same VMID as `volid`. Rejects if `volid`
 * has become the last usable backup of its guest through a loss that the report does not look for.
 */
async function rereadBackups(services: GuestServices, volid: string): Promise<void> {
  const { storage: storages } = services;
  const { storage, name } = parseVolumeId(volid);
  const parsed = tryParseVolumeName(name);
  if (parsed?.kind !== 'file' || parsed.content !== 'backup' || parsed.vmid === undefined) return;
  const volumes = await storages.list(storage, { content: 'backup', vmid: parsed.vmid });
  const listed = volumes.map((volume) => ({ volid: volume.volid, version: versionOf(volume) }));
  const options = { rereads: true, skipsChunks: true, signal: new AbortController().signal };
  const problem = (await inspectBackups(storages, storage, listed, options)).problems.get(volid);
  if (problem !== undefined) throw notReclaimable(volid, problem);
  const read = await readBackups(services, storage, volumes, options.signal);
  const backups = await attributeConfirmed(services, volumes, read, 'chunks').catch((error: unknown) => {
    throw notReclaimable(volid, textOf(error));
  });
  const isLastIn = (all: readonly AttributedBackup[]) => all.some((one) => one.volid === volid && one.isLast);
  if (isLastIn(backups) && !isLastIn(await attributeConfirmed(services, volumes, read, 'changed-files')))
    throw notReclaimable(volid, msg`[reclaim.newerIncomplete] the newer backups of its guest are incomplete`);
}

/** The caller must have called `assertReclaimable`. */
export async function removeReclaimable(
  services: GuestServices,
  volid: string,
  task: TaskContext,
): Promise<void> {
  const client = clusterClient(services, { user: task.user, signal: task.signal, pollMs: 250 });
  const user = findVolumeUsers(services, volid).find(({ isSameVolume }) => isSameVolume);
  if (!user) {
    const { node } = services.settings;
    const upid = await client.send(node, volumeDelete, {
      node,
      storage: parseVolumeId(volid).storage,
      volume: volid,
    });
    if (upid) await client.waitForTask(upid, (text) => task.warn(text));
    return;
  }
  await assertDiskIdle(services.storage, volid, task);
  const { node, vmid } = user;
  const isVm = requireGuestOwner(services.store, vmid).type === 'qemu';
  const config = await client.getOnce(node, isVm ? qemuConfigGet : lxcConfigGet, { node, vmid });
  const [key] =
    Object.entries(config).find(([name, value]) => name.startsWith('unused') && value === volid) ?? [];
  if (key === undefined) throw notReclaimable(volid);
  // The digest ensures that the key still names this volume.
  await client.send(node, isVm ? qemuConfigSet : lxcConfigSet, {
    node,
    vmid,
    delete: key,
    digest: String(config.digest),
  });
}
