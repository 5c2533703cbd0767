/** Handlers that list, change, copy and remove volumes, and for uploads and downloads. */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import {
  volumeAllocate,
  volumeCopy,
  volumeDelete,
  volumeInfo,
  volumeList,
  volumePath,
  volumeUpdate,
} from '@ryokan/api/methods/storage/storage.ts';
import { queryUrlMetadata, storageDownload, storageUpload } from '@ryokan/api/methods/storage/uploads.ts';
import { broadContentType } from '@ryokan/api/schema/storage-types.ts';
import {
  formatVolumeId,
  isDeduplicated,
  parseVolumeId,
  tryParseVolumeName,
} from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { backupsInUse, bootTestFinder } from '../../../backup/core/guest-state.ts';
import { latestDamaged } from '../../../backup/keep/lost-chunks.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { withPreloadedGuests } from '../../../config-store/preloaded.ts';
import { copyVolumeThroughWriter } from '../../../guests/core/copy/attached-volume.ts';
import { assertMayStore, storableBytes, withCharge } from '../../../guests/core/quota/charge.ts';
import { releaseRemovedVolumes } from '../../../guests/core/quota/release.ts';
import {
  discardVolumes,
  entryGuest,
  planDisposal,
  reportDisposal,
} from '../../../guests/core/trash/move-in.ts';
import { guestDrivers } from '../../../guests/drivers.ts';
import type { Services } from '../../../node/services.ts';
import { assertNoSnapshotsLost, checkCopy } from '../../../storage/copy/local-copy.ts';
import { checkCopyToNode, copyToNode } from '../../../storage/copy/streams/node-copy.ts';
import { PageQueries } from '../../../storage/core/activation/page-queries.ts';
import type { Volume } from '../../../storage/core/manager.ts';
import { assertBelowProtectedBackupLimit } from '../../../storage/core/protection-limit.ts';
import {
  authorizeCopy,
  authorizeStorageView,
  authorizeVolumeChange,
  authorizeVolumeRead,
  mayReadVolume,
} from '../../../storage/core/volume-access.ts';
import {
  allocateVolume,
  assertVolumeUnused,
  removalTaskId,
  requestedBytes,
  volumeIdOf,
} from '../../../storage/core/volume-requests.ts';
import { freeRemovedBackups } from '../../../storage/datastore/space/upkeep.ts';
import { assertDiskIdle } from '../../../storage/deletion/disk-activity.ts';
import {
  assertLeftoverRemovable,
  isLeftoverId,
  removeKeptLeftover,
} from '../../../storage/deletion/kept-leftovers.ts';
import { assertNotStaged } from '../../../storage/deletion/origin.ts';
import { createOrphanFilter } from '../../../storage/deletion/orphans.ts';
import { queryUrl } from '../../../storage/sources/uploads/download.ts';
import {
  checkDownload,
  checkUpload,
  fetchUrl,
  receiveUpload,
} from '../../../storage/sources/uploads/incoming.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { withTimeLimit } from '../../../util/timeout.ts';
import { reportVolumeDeletion, reportVolumeDependents } from '../../consequences/volumes.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { authorizeBackupOwner, filterOwnBackups } from '../../policy/backup-access.ts';
import { authorizeSnippetChange } from '../../policy/snippet-access.ts';
import { urlReach } from '../../policy/url-policy.ts';
import { reclaimHandlers } from './reclaim.ts';
import { setAsideHandlers } from './set-aside.ts';

export function volumeHandlers(table: HandlerTable, services: Services): void {
  contentHandlers(table, services);
  removalHandlers(table, services);
  incomingHandlers(table, services);
  setAsideHandlers(table, services);
  reclaimHandlers(table, services);
}

function contentHandlers(table: HandlerTable, services: Services): void {
  const { storage: manager } = services;
  const pages = new PageQueries(manager);

  table.on(volumeList, async ({ storage, content, vmid }, call) => {
    if (content === 'none') return [];
    const filter = { content: (content && broadContentType(content)) as Volume['content'] | undefined, vmid };
    const all = await pages.whileResponding(storage, manager.list(storage, filter));
    const volumes = content === filter.content ? all : all.filter((volume) => volumeType(volume) === content);
    const seesAll = call.can(`/storage/${storage}`, ['Datastore.Allocate']);
    // Cache the permission check per content type and owner, because the result is the same for all such
    // volumes.
    const visibility = new Map<string, boolean>();
    const isVisible = (volume: Volume) => {
      const key = `${volume.content} ${volume.vmid} ${volume.setAside !== undefined}`;
      const known = visibility.get(key) ?? mayReadVolume(call, { ...volume, storage });
      visibility.set(key, known);
      return known;
    };
    // The filter reads the configs of all guests, which a list of backups does not need.
    const hasDisks = volumes.some((volume) => volume.content === 'images' || volume.content === 'rootdir');
    const isOrphan = hasDisks ? createOrphanFilter(services, storage) : () => false;
    const visible = seesAll ? volumes : await filterOwnBackups(services, call, volumes.filter(isVisible));
    const damaged = await latestDamaged(
      manager,
      storage,
      visible.filter(({ verified }) => verified !== 'failed'),
      { onlyKnown: vmid === undefined },
    );
    const bootTestOf = bootTestFinder(withPreloadedGuests(services.store));
    return visible.map((volume) => {
      const shown = { ...showVolume(volume), vtype: volumeType(volume) };
      if (isOrphan(volume)) shown.orphaned = 1;
      if (damaged.has(volume.volid)) shown.damaged = 1;
      const test = volume.content === 'backup' && volume.vmid && bootTestOf(volume.vmid, volume.volid);
      return test ? { ...shown, 'boot-test': test } : shown;
    });
  });

  const allocate = (params: ParamsOf<typeof volumeAllocate>, call: Call) => {
    // Require permissions on the VMID. If the guest exists, it will own the new disk. If not, the disk blocks
    // the VMID from being used.
    call.authorize(`/vms/${params.vmid}`, ['VM.Config.Disk', 'VM.Allocate'], true);
    const request = { user: call.user, storage: params.storage, vmid: params.vmid };
    return withCharge(services, request, requestedBytes(params.size), () => allocateVolume(manager, params));
  };
  table.on(volumeAllocate, allocate, {
    plan: async (params, call) => void (await allocate(params, call)),
  });

  table.on(volumeInfo, async (params, call): Promise<ResultOf<typeof volumeInfo>> => {
    const { storage, volid } = volumeIdOf(params);
    authorizeStorageView(call, storage);
    const volume = await manager.info(volid);
    authorizeVolumeRead(call, { ...volume, storage });
    await authorizeBackupOwner(services, call, volume);
    const { size, used, format, notes } = volume;
    const { localPath } = (await manager.driver(storage)).capabilities;
    return {
      path: localPath ? await manager.path(volid) : volid,
      size,
      used,
      format,
      ...(notes === undefined ? {} : { notes }),
      ...(volume.protected === undefined ? {} : { protected: volume.protected ? 1 : 0 }),
    };
  });

  const checkVolumeUpdate = async (params: ParamsOf<typeof volumeUpdate>, call: Call): Promise<string> => {
    const { storage, volid } = volumeIdOf(params);
    authorizeStorageView(call, storage);
    const volume = await manager.info(volid);
    authorizeVolumeChange(call, { ...volume, storage });
    await authorizeBackupOwner(services, call, volume);
    if (params.protected && !volume.protected && volume.vmid !== undefined) {
      const manages = call.can(`/storage/${storage}`, ['Datastore.Allocate']);
      await assertBelowProtectedBackupLimit(manager, storage, [volume.vmid], manages);
    }
    return volid;
  };
  table.on(
    volumeUpdate,
    async (params, call) => {
      const volid = await checkVolumeUpdate(params, call);
      await manager.setAttributes(volid, { notes: params.notes, protected: params.protected });
      return null;
    },
    {
      async plan(params, call) {
        skipInDryRun(`changes notes or protection of '${await checkVolumeUpdate(params, call)}'`);
      },
    },
  );

  table.on(volumePath, async ({ volume }, call) => {
    const { storage, volid } = volumeIdOf({ volume });
    call.authorize(`/storage/${storage}`, ['Datastore.Audit', 'Datastore.AllocateSpace'], true);
    return manager.path(volid);
  });
}

/**
 * Formats a volume for a listing, which can have thousands of rows. Assigning the properties individually is
 * five times faster than spreading objects.
 */
/** Returns the narrowest content type of a volume. */
function volumeType({ content, name }: Volume): string {
  if (content === 'rootdir') return 'ct-vol';
  if (content !== 'images') return content;
  return /(?:^|\/)vm-\d+-state-/.test(name) ? 'vm-state' : 'vm-vol';
}

function showVolume(volume: Volume): ResultOf<typeof volumeList>[number] {
  const { volid, content, format, size, used, ctime, vmid, parent, notes, encrypted, verified } = volume;
  const shown: ResultOf<typeof volumeList>[number] = { volid, content, format, size, used };
  if (content === 'backup') shown.subtype = backupSubtype(format);
  if (ctime !== undefined) shown.ctime = ctime;
  if (vmid !== undefined) shown.vmid = vmid;
  if (parent !== undefined) shown.parent = parent;
  if (notes !== undefined) shown.notes = notes;
  if (volume.protected) shown.protected = 1;
  if (volume.immutableUntil !== undefined) shown['immutable-until'] = volume.immutableUntil;
  if (encrypted !== undefined) shown.encrypted = encrypted;
  if (verified !== undefined) shown.verification = { state: verified };
  if (volume.unreadable !== undefined) shown.unreadable = volume.unreadable;
  return shown;
}

const backupSubtype = (format: string) =>
  /^(?:vma|pbs-vm)/.test(format) ? 'qemu' : /^(?:t|pbs-ct)/.test(format) ? 'lxc' : 'unknown';

const isDisk = (volid: string): boolean =>
  !isLeftoverId(volid) && tryParseVolumeName(parseVolumeId(volid).name)?.kind === 'image';

function removalHandlers(table: HandlerTable, services: Services): void {
  const { storage: manager, tasks } = services;

  const checkVolumeRemoval = async (params: ParamsOf<typeof volumeDelete>, call: Call) => {
    const { storage, volid } = volumeIdOf(params);
    authorizeStorageView(call, storage);
    const volume = await manager.info(volid);
    authorizeVolumeChange(call, { ...volume, storage });
    await authorizeBackupOwner(services, call, volume);
    if (volume.content === 'snippets') await authorizeSnippetChange(services, call, volid);
    if (volume.protected) {
      throw new RyokanError(
        'state',
        msg`[storage.protected] volume '${volid}' is protected. Remove the protection first`,
      );
    }
    // A damaged backup may have to make room for its copy.
    const isIntact = volume.verified !== 'failed' && volume.unreadable === undefined;
    if (volume.content === 'backup' && isIntact && backupsInUse(services.store).inUse.includes(volid)) {
      throw new RyokanError(
        'state',
        msg`[backup.neededByLiveRestore] backup '${volid}' cannot be removed, because the disks of an unfinished live restore depend on it, or a restore has removed the disks that it replaces. Complete the restore or remove its guest first`,
      );
    }
    if (volume.content === 'backup' && isIntact && backupsInUse(services.store).mayBeInUse(volume))
      throw new RyokanError(
        'state',
        msg`[backup.maybeNeeded] backup '${volid}' cannot be removed, because an unfinished live restore may depend on it. First correct or remove the damaged file in /etc/pve/backup-state that the health check names`,
      );
    if (volume.content === 'images' || volume.content === 'rootdir') reportVolumeDependents(services, volid);
    else await reportVolumeDeletion(services, volume, call.signal);
    assertVolumeUnused(services, volume);
  };
  /** A volume that is set aside has been spared once already. */
  const planDiskRemoval = async (volid: string, isPermanent = false) => {
    const { setAside, vmid } = await manager.info(volid);
    return { vmid, disposal: await planDisposal(services, [volid], isPermanent || setAside !== undefined) };
  };
  const remove = async (volid: string, task: TaskContext, isPermanent?: boolean) => {
    if (isDisk(volid)) {
      await assertDiskIdle(manager, volid, task);
      // A guest may have attached the disk while it was being watched.
      assertVolumeUnused(services, await manager.info(volid));
      assertNotStaged(services, volid);
      const { vmid = 0, disposal } = await planDiskRemoval(volid, isPermanent);
      await discardVolumes(services, disposal, { kind: 'disk', guest: entryGuest(services, vmid) }, task);
    } else {
      await (isLeftoverId(volid) ? removeKeptLeftover(manager, volid) : manager.remove(volid, 'requested'));
      task.log(msg`[storage.volumeRemoved] removed volume '${volid}'`);
    }
    await releaseRemovedVolumes(services, (charge) => charge.volid === volid);
    if (isDeduplicated(volid)) await freeRemovedBackups(services, parseVolumeId(volid).storage, task);
  };

  table.onTask(volumeDelete, {
    taskId: removalTaskId,
    async check(params, call) {
      const { storage, volid } = volumeIdOf(params);
      if (!isLeftoverId(volid)) return checkVolumeRemoval(params, call);
      call.authorize(`/storage/${storage}`, ['Datastore.Allocate']);
      await assertLeftoverRemovable(services, volid);
    },
    async plan(params) {
      const { volid } = volumeIdOf(params);
      if (!isDisk(volid)) return;
      const { vmid, disposal } = await planDiskRemoval(volid, params.permanent);
      reportDisposal(disposal, vmid);
    },
    run: (params, task) => remove(volumeIdOf(params).volid, task, params.permanent),
    async buildResponse(upid, { delay }, call) {
      if (delay === undefined) return upid;
      const signal = withTimeLimit(call.signal, delay * 1000);
      const row = await tasks.wait(upid, signal).catch(() => undefined);
      // Null means success. On failure or timeout, return the UPID so that the client can check the task.
      return row?.status === 'OK' ? null : upid;
    },
  });

  table.onTask(volumeCopy, {
    async check(params, call) {
      const copy = copyOf(params);
      authorizeCopy(call, copy);
      if (params.delete) {
        await checkVolumeRemoval(params, call);
        await assertNoSnapshotsLost(manager, copy.source);
      }
      if (isLocalCopy(params)) return checkCopy(services, copy);
      await checkCopyToNode(services, { ...copy, node: params.target_node ?? '' });
    },
    async run(params, task) {
      const copy = copyOf(params);
      if (isLocalCopy(params)) await copyVolumeThroughWriter(services, guestDrivers.qemu, copy, task);
      else await copyToNode(services, { ...copy, node: params.target_node ?? '' }, task);
      if (!params.delete) return;
      // Keep the copy even if removing the source fails.
      task.keep();
      // A guest may have attached the source during the copy.
      assertVolumeUnused(services, await manager.info(copy.source));
      await remove(copy.source, task, true);
    },
  });
  const isLocalCopy = ({ target_node: node }: ParamsOf<typeof volumeCopy>) =>
    node === undefined || node === services.settings.node;
}

const copyOf = (params: ParamsOf<typeof volumeCopy>) => ({
  source: volumeIdOf(params).volid,
  target: /^[^/]*:/.test(params.target)
    ? params.target
    : formatVolumeId(volumeIdOf(params).storage, params.target),
});

function incomingHandlers(table: HandlerTable, services: Services): void {
  // Replacing a file takes the privilege to remove it.
  const mayReplace = (user: string, storage: string) =>
    user === 'root@pam' || services.access.privileges(user, `/storage/${storage}`).has('Datastore.Allocate');
  table.onTask(storageUpload, {
    async check(params, call) {
      if (call.uploadSize === undefined) {
        // Reject requests that are not uploads. Otherwise a caller could name a file that the gateway is
        // receiving for another user.
        throw new ParameterError({
          filename: msg`[storage.notMultipart] upload the file as multipart/form-data`,
        });
      }
      await checkUpload(services, params, call.uploadSize, mayReplace(call.user, params.storage));
      await assertMayStore(services, { user: call.user, storage: params.storage }, call.uploadSize);
      // The task now owns the received file and must remove it, even if its worker never starts.
      const path = params.tmpfilename;
      return path === undefined ? [] : [{ name: stagedFileUndo, args: { path } }];
    },
    run: (params, task) => receiveUpload(services, params, mayReplace(task.user, params.storage), task),
  });

  table.onTask(storageDownload, {
    check: (params) => checkDownload(services, params),
    async run(params, task) {
      const request = { user: task.user, storage: params.storage };
      await assertMayStore(services, request);
      await fetchUrl(
        services,
        params,
        urlReach(services, task.user),
        task,
        storableBytes(services.store, request),
      );
    },
  });

  table.on(queryUrlMetadata, async ({ url, 'verify-certificates': verifyCertificates = true }, call) => {
    try {
      const reach = urlReach(services, call.user);
      const proxy = datacenterOption(services.store, 'http_proxy');
      return await queryUrl(url, {
        verifyCertificates,
        signal: call.signal,
        idleTimeoutMs: 20_000,
        reach,
        proxy,
      });
    } catch (error) {
      if (error instanceof RyokanError && error.code !== 'forbidden')
        throw new ParameterError({ url: error.message });
      throw error;
    }
  });
}
