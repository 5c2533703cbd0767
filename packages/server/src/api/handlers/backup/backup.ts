/** Handlers for running, inspecting, testing and copying backups, and for restoring the config in a backup. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { backupConfig, backupDefaults, backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { backupRestoreConfig, backupRestoreFile } from '@ryokan/api/methods/backup/backup-restore.ts';
import {
  backupBootTest,
  backupCopy,
  backupFetch,
  backupVerify,
} from '@ryokan/api/methods/backup/backup-verification.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { isDeduplicated, parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { bootTest } from '../../../backup/check/boot-test.ts';
import { putBack, requirePutBackPlace } from '../../../backup/container/put-back/put-back.ts';
import { isEmptySelection, type Selection, vmidsIn } from '../../../backup/core/job-selection.ts';
import { withoutOrigin } from '../../../backup/core/origin.ts';
import { guestTypeOf, notBackupError, parseBackupVolume, withBackup } from '../../../backup/core/source.ts';
import { assertBackupsCopyable, copyBackups, fetchBackups } from '../../../backup/keep/copy-backups.ts';
import { assertBackupIntact } from '../../../backup/keep/verify.ts';
import { restoreConfig } from '../../../backup/restore/restore-config.ts';
import { strategyFor } from '../../../backup/strategies.ts';
import { runBackup } from '../../../backup/take/run.ts';
import { guestsToBackUp } from '../../../backup/take/selection.ts';
import { assertTesseractInstalled } from '../../../backup/vm/screen-text.ts';
import { isInDryRun, skipInDryRun } from '../../../config-store/dry-run.ts';
import { approveScript } from '../../../guests/core/hookscript.ts';
import { loadLocalGuest, withLockedGuest } from '../../../guests/guest.ts';
import type { Services } from '../../../node/services.ts';
import { mayStopTask } from '../../../status/task-access.ts';
import { authorizeVolumeRead } from '../../../storage/core/volume-access.ts';
import { volumeIdOf } from '../../../storage/core/volume-requests.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { authorizeBackupOwner, requireReadableBackup } from '../../policy/backup-access.ts';
import { shownConfigText } from '../../policy/guest-secrets.ts';
import { authorizeBootTest, checkRestore } from '../../policy/restore-access.ts';
import { checkBackup, effectiveDefaults } from './backup-request.ts';
import { differentialRestoreHandlers } from './differential-restore.ts';
import { pruneHandlers, reportCopyPrune, reportRunPrune } from './prune.ts';

export function backupHandlers(table: HandlerTable, services: Services): void {
  const { storage } = services;
  table.onTask(backupRun, {
    async check(params, call) {
      if (!onlyStops(params)) await checkBackup(services, params, call);
      if (params.stop) await stopBackups(services, call);
    },
    async plan(params, call) {
      if (onlyStops(params)) return;
      for (const { vmid } of guestsToBackUp(services, params)) skipInDryRun(`backs up guest ${vmid}`);
      await reportRunPrune(services, params, call);
    },
    run: async (params, task) => {
      // The restore point of an image update holds the only copy of the files outside the volumes.
      const series = parseUpid(task.upid)?.type === 'vzupdateimage' ? { series: 'update-image' } : {};
      if (!onlyStops(params)) await runBackup(services, { ...params, ...series }, task);
    },
  });
  table.on(backupDefaults, ({ storage: name }, call) => effectiveDefaults(services, name, call));
  table.on(backupConfig, async ({ volume }, call) => {
    const { volid, storage: name } = volumeIdOf({ volume });
    const file = parseVolumeName(parseVolumeId(volid).name);
    const content = file.kind === 'image' ? 'images' : file.content;
    // Check permissions before accessing the storage, so that an unauthorized caller cannot learn whether the
    // volume exists.
    const owner = file.vmid === undefined ? {} : { vmid: file.vmid };
    authorizeVolumeRead(call, { storage: name, content, ...owner });
    await authorizeBackupOwner(services, call, await storage.info(volid));
    if (content !== 'backup') throw notBackupError(volume);
    const config = await withBackup(storage, volid, (source) =>
      strategyFor(source).restorer.readConfig(source, call.signal),
    );
    return shownConfigText(call, file.vmid, withoutOrigin(config ?? ''));
  });
  table.onTask(backupBootTest, {
    async check({ volume, 'target-storage': targetStorage, script, 'screen-marker': onScreen }, call) {
      if (script !== undefined && !call.isRoot)
        throw new RyokanError(
          'forbidden',
          msg`[access.rootParameter] only root may use this option: ${'script'}`,
        );
      if (targetStorage !== undefined)
        call.authorize(`/storage/${targetStorage}`, ['Datastore.AllocateSpace']);
      const vmid = await requireReadableBackup(services, volume, call);
      call.authorize(`/vms/${vmid}`, ['VM.Backup']);
      await authorizeBootTest(services, volume, targetStorage, call);
      if (onScreen !== undefined) await assertTesseractInstalled();
      if (script !== undefined && !skipInDryRun(`approves the hook script '${script}'`))
        await approveScript(services, script);
    },
    taskId: ({ volume }) => String(parseBackupVolume(volume).vmid),
    plan: ({ volume }) => void skipInDryRun(`boots a temporary guest from '${volume}' and removes it`),
    async run({ volume, 'target-storage': targetStorage, marker, script, timeout = 600, ...params }, task) {
      const { volid, vmid } = parseBackupVolume(volume);
      await storage.info(volid);
      const bootCheck = { marker, screenMarker: params['screen-marker'], script };
      if (guestTypeOf(volid) === 'lxc' && (marker ?? bootCheck.screenMarker) !== undefined)
        task.warn(msg`[backup.markerIgnored] markers apply only to VMs. To check a container, use a script`);
      await withBackup(storage, volume, (source) =>
        bootTest(services, { volume, source, vmid, storage: targetStorage, ...bootCheck, timeout }, task),
      );
    },
  });
  table.onTask(backupVerify, {
    async check({ volume }, call) {
      await requireReadableBackup(services, volume, call);
      if (isDeduplicated(volume)) return;
      throw new RyokanError(
        'unsupported',
        msg`[backup.noChecksums] archives have no checksums to compare. Test them with 'vzdump boot-test'`,
      );
    },
    plan: ({ volume }) => void skipInDryRun(`reads '${volume}'`),
    run: ({ volume }, task) => assertBackupIntact(services, volume, task),
  });
  table.onTask(backupRestoreConfig, {
    async check({ volume, vmid }, call) {
      const type = guestTypeOf(volume);
      loadLocalGuest(services, type, vmid);
      await checkRestore(services, type, { vmid, archive: volume, force: true }, call);
    },
    run: ({ volume, vmid }, task) =>
      withBackup(storage, volume, (source) =>
        withLockedGuest(services, vmid, task, (guest) => restoreConfig(services, guest, source, task)),
      ),
  });
  table.onTask(backupRestoreFile, {
    async check(params, call) {
      await requireReadableBackup(services, params.volume, call);
      requirePutBackPlace(services, params);
    },
    plan: ({ path, vmid }) =>
      void skipInDryRun(`replaces '${path}' in CT ${vmid}, and keeps the present files`),
    run: (params, task) =>
      withBackup(storage, params.volume, (backup) =>
        withLockedGuest(services, params.vmid, task, () =>
          putBack(services, params.vmid, { backup, place: requirePutBackPlace(services, params) }, task),
        ),
      ),
  });
  table.onTask(backupCopy, {
    async check({ storage: from, target }, call) {
      call.authorize(`/storage/${target}`, ['Datastore.Allocate']);
      await assertBackupsCopyable(services, { from, to: target });
    },
    async plan({ storage: from, target: to, vmid }, call) {
      skipInDryRun(`copies backups from '${from}' to '${to}'`);
      await reportCopyPrune(
        services,
        { from, to, vmids: vmid === undefined ? undefined : new Set([vmid]) },
        call,
      );
    },
    run: ({ storage: from, target, vmid, decrypt }, task) =>
      copyBackups(
        services,
        { from, to: target, decrypt, vmids: vmid === undefined ? undefined : new Set([vmid]) },
        task,
      ),
  });
  table.onTask(backupFetch, {
    check: ({ storage: to }) => storage.assertContentAllowed(to, 'backup'),
    run: ({ storage: to, from, vmids, decrypt, ...address }, task) =>
      fetchBackups(
        services,
        address,
        { from, to, decrypt, vmids: vmids === undefined ? undefined : vmidsIn(vmids) },
        task,
      ),
  });
  differentialRestoreHandlers(table, services);
  pruneHandlers(table, services);
}

/** Maximum time in ms to wait for stopped backup tasks to exit. */
const stopTimeoutMs = 15_000;

async function stopBackups({ tasks }: Services, call: Call): Promise<void> {
  const { rows } = tasks.list({ source: 'active', typefilter: 'vzdump' });
  const stopped = rows.filter((row) => mayStopTask(call, row));
  for (const { upid } of stopped) await tasks.stop(upid);
  if (isInDryRun()) return;
  const timeoutSignal = AbortSignal.timeout(stopTimeoutMs);
  await Promise.allSettled(stopped.map(({ upid }) => tasks.wait(upid, timeoutSignal)));
}

/** A request that also selects guests backs them up after it has stopped the running backups. */
const onlyStops = (params: Selection & { readonly stop?: boolean }): boolean =>
  params.stop === true && isEmptySelection(params);
