/** Handlers for running backups, reading the guest config from a backup, and pruning. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  backupConfig,
  backupDefaults,
  backupRun,
  pruneBackups as pruneMethod,
  prunePreview,
} from '@ryokan/api/methods/backup/backup.ts';
import {
  backupBootTest,
  backupCopy,
  backupFetch,
  backupUnpackDisk,
  backupVerify,
} from '@ryokan/api/methods/backup/backup-verification.ts';
import { isDeduplicated, isVmBackup, parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { bootTest } from '../../../backup/boot-test/boot-test.ts';
import { assertTesseractInstalled } from '../../../backup/boot-test/screen-text.ts';
import { assertBackupsCopyable, copyBackups, copyFrom } from '../../../backup/copy-backups.ts';
import { vmidsIn } from '../../../backup/job-selection.ts';
import { backupSettings, retentionOf } from '../../../backup/options.ts';
import { markedBackups, pruneBackups } from '../../../backup/prune.ts';
import { readContainerConfig, readVmConfig } from '../../../backup/restore/read-config.ts';
import { isOfVm, withBackup, withStoredBackup } from '../../../backup/restore/source.ts';
import { guestsToBackUp, runBackup } from '../../../backup/run.ts';
import { unpackDisk } from '../../../backup/vm/unpacked-disk.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { approveScript } from '../../../guests/core/hookscript.ts';
import type { Services } from '../../../guests/core/services.ts';
import { mayStopTask } from '../../../status/task-access.ts';
import { keyOf } from '../../../storage/datastore/data-key.ts';
import { collectStorageGarbage } from '../../../storage/datastore/free-space.ts';
import { NodeFolder } from '../../../storage/datastore/node-folder.ts';
import { BucketDatastore } from '../../../storage/datastore/s3/bucket-datastore.ts';
import { verifyBackup } from '../../../storage/datastore/verify.ts';
import { driverHost } from '../../../storage/driver-host.ts';
import { assertBelowProtectedBackupLimit } from '../../../storage/protection-limit.ts';
import { authorizeVolumeRead } from '../../../storage/volume-access.ts';
import { volumeIdOf } from '../../../storage/volume-requests.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

type RunParams = ParamsOf<typeof backupRun>;

export function backupHandlers(table: HandlerTable, services: Services): void {
  const { storage } = services;
  table.onTask(backupRun, {
    async check(params, call) {
      if (params.stop) return stopBackups(services, call);
      if (params.stdout)
        throw new ParameterError({
          stdout: msg('backup.noStdout')`backups cannot be written to standard output. Choose a storage`,
        });
      authorizeBackup(call, params);
      const settings = backupSettings(params, storage);
      const vmids = guestsToBackUp(services, params).map(({ vmid }) => vmid);
      await storage.driver(settings.storage);
      if (params.protected) {
        const manages = call.can(`/storage/${settings.storage}`, ['Datastore.Allocate']);
        await assertBelowProtectedBackupLimit(storage, settings.storage, vmids, manages);
      }
      if (params['copy-to'] !== undefined)
        await assertBackupsCopyable(services, { from: settings.storage, to: params['copy-to'] });
      if (params.script !== undefined && !skipInDryRun(`approves the hook script '${params.script}'`))
        await approveScript(services, params.script);
    },
    plan(params) {
      for (const { vmid } of guestsToBackUp(services, params)) skipInDryRun(`backs up guest ${vmid}`);
    },
    run: async (params, task) => {
      if (!params.stop) await runBackup(services, params, task);
    },
  });
  table.on(backupDefaults, ({ storage: name }, call) => {
    if (name !== undefined)
      call.authorize(`/storage/${name}`, ['Datastore.Audit', 'Datastore.AllocateSpace'], true);
    const retention = name === undefined ? undefined : storage.config(name).properties['prune-backups'];
    return {
      mode: 'snapshot',
      compress: 'zstd',
      storage: name ?? 'local',
      zstd: 0,
      ionice: 7,
      lockwait: 180,
      stopwait: 10,
      bwlimit: 0,
      ...(retention === undefined ? {} : { 'prune-backups': retention }),
    };
  });
  table.on(backupConfig, async ({ volume }, call) => {
    const { volid, storage: name } = volumeIdOf({ volume });
    const file = parseVolumeName(parseVolumeId(volid).name);
    const content = file.kind === 'image' ? 'images' : file.content;
    // Check permissions before accessing the storage, so that an unauthorized caller cannot learn whether the
    // volume exists.
    const owner = file.vmid === undefined ? {} : { vmid: file.vmid };
    authorizeVolumeRead(call, { storage: name, content, ...owner });
    await storage.info(volid);
    if (content !== 'backup')
      throw new RyokanError('parameter', msg('backup.notBackup')`'${volume}' is not a backup`);
    return withBackup(storage, volid, async (source) =>
      isOfVm(source)
        ? readVmConfig(source, call.signal)
        : ((await readContainerConfig(source, 'pct.conf', call.signal)) ?? ''),
    );
  });
  table.onTask(backupBootTest, {
    async check({ volume, 'target-storage': targetStorage, script, 'screen-marker': onScreen }, call) {
      if (script !== undefined && !call.isRoot)
        throw new RyokanError(
          'forbidden',
          msg('access.rootParameter')`only root may use this option: ${'script'}`,
        );
      if (targetStorage !== undefined)
        call.authorize(`/storage/${targetStorage}`, ['Datastore.AllocateSpace']);
      const { vmid } = await requireBackupVolume(services, volume, call);
      call.authorize(`/vms/${vmid}`, ['VM.Backup']);
      if (onScreen !== undefined) await assertTesseractInstalled();
      if (script !== undefined && !skipInDryRun(`approves the hook script '${script}'`))
        await approveScript(services, script);
    },
    plan: ({ volume }) => void skipInDryRun(`boots a temporary guest from '${volume}' and removes it`),
    async run({ volume, 'target-storage': targetStorage, marker, script, timeout = 600, ...params }, task) {
      const { vmid } = await requireBackupVolume(services, volume);
      const bootCheck = { marker, screenMarker: params['screen-marker'], script };
      await withBackup(storage, volume, (source) =>
        bootTest(services, { volume, source, vmid, storage: targetStorage, ...bootCheck, timeout }, task),
      );
    },
  });
  table.onTask(backupVerify, {
    async check({ volume }, call) {
      await requireBackupVolume(services, volume, call);
      if (isDeduplicated(volume)) return;
      throw new RyokanError(
        'unsupported',
        msg('backup.noChecksums')`archives have no checksums to compare. Test them with 'vzdump boot-test'`,
      );
    },
    plan: ({ volume }) => void skipInDryRun(`reads '${volume}'`),
    async run({ volume }, task) {
      const onProgress = (fraction: number) => task.progress(fraction);
      const { upid, signal } = task;
      const damaged = await withStoredBackup(storage, volume, (backup) =>
        verifyBackup(backup, { upid, signal, onProgress }),
      );
      if (damaged.length === 0) return task.log(msg('backup.complete')`'${volume}' is complete`);
      throw new RyokanError(
        'failed',
        msg(
          'backup.verifyFailed',
        )`the backup '${volume}' is damaged (${damaged.join(', ')}). Use another one, and back the guest up again`,
      );
    },
  });
  table.onTask(backupUnpackDisk, {
    async check({ volume }, call) {
      await requireBackupVolume(services, volume, call);
      if (isVmBackup(volume) && !isDeduplicated(volume)) return;
      throw new RyokanError(
        'parameter',
        msg(
          'backup.nothingToUnpack',
        )`'${volume}' is not an archive of a VM. Its files can be read as they are`,
      );
    },
    plan: ({ volume, disk }) => void skipInDryRun(`unpacks '${disk}' of '${volume}' for a while`),
    async run({ volume, disk }, task) {
      await unpackDisk(services.paths.run, await storage.path(volume), disk, task);
    },
  });
  table.onTask(backupCopy, {
    async check({ storage: from, target }, call) {
      call.authorize(`/storage/${target}`, ['Datastore.Allocate']);
      await assertBackupsCopyable(services, { from, to: target });
    },
    plan: ({ storage: from, target }) => void skipInDryRun(`copies backups from '${from}' to '${target}'`),
    run: ({ storage: from, target, vmid }, task) =>
      copyBackups(
        services,
        { from, to: target, vmids: vmid === undefined ? undefined : new Set([vmid]) },
        task,
      ),
  });
  table.onTask(backupFetch, {
    check: ({ storage: to }) => storage.assertContentAllowed(to, 'backup'),
    async run({ storage: to, from, vmids, ...address }, task) {
      const folder = new NodeFolder(address, task.signal);
      // All nodes of a cluster share the storage keys, so the local key also works for the other node's
      // backups.
      const { store, paths, settings } = services;
      const key = keyOf(driverHost({ store, paths, node: settings.node }, from));
      const exclusive = () => Promise.reject(new Error('the other node writes there'));
      const source = new BucketDatastore(folder, from, { prefix: '', key, exclusive });
      const copyRequest = { from, to, vmids: vmids === undefined ? undefined : vmidsIn(vmids) };
      await copyFrom(services, source, copyRequest, task).finally(() => folder.close());
    },
  });
  pruneHandlers(table, services);
}

/**
 * Checks that the volume is an existing backup and returns the VMID that it belongs to. If `call` is given,
 * also checks that the caller may read it.
 */
async function requireBackupVolume(
  { storage }: Services,
  volume: string,
  call?: Call,
): Promise<{ readonly vmid: number }> {
  const { volid, storage: name } = volumeIdOf({ volume });
  const file = parseVolumeName(parseVolumeId(volid).name);
  if (file.kind !== 'file' || file.content !== 'backup' || file.vmid === undefined)
    throw new RyokanError('parameter', msg('backup.notBackup')`'${volume}' is not a backup`);
  if (call) authorizeVolumeRead(call, { storage: name, content: 'backup', vmid: file.vmid });
  await storage.info(volid);
  return { vmid: file.vmid };
}

function pruneHandlers(table: HandlerTable, { storage }: Services): void {
  table.on(prunePreview, async ({ storage: name, type, vmid, ...params }) => {
    const retention = retentionOf(storage, name, params['prune-backups']);
    const marked = await markedBackups(storage, name, retention, { type, vmid });
    return marked.map(({ volid, ctime, mark, type: kind = 'unknown', vmid: owner }) => ({
      volid,
      ctime,
      mark,
      type: kind,
      ...(owner === undefined ? {} : { vmid: owner }),
    }));
  });
  table.onTask(pruneMethod, {
    check({ storage: name, vmid, ...params }, call) {
      authorizePrune(call, name, vmid);
      retentionOf(storage, name, params['prune-backups']);
    },
    async plan({ storage: name, type, vmid, ...params }) {
      const retention = retentionOf(storage, name, params['prune-backups']);
      for (const { volid, mark } of await markedBackups(storage, name, retention, { type, vmid }))
        if (mark === 'remove') skipInDryRun(`removes '${volid}'`);
    },
    async run({ storage: name, type, vmid, ...params }, task) {
      const retention = retentionOf(storage, name, params['prune-backups']);
      await pruneBackups(storage, name, retention, { type, vmid }, task);
      await collectStorageGarbage(storage, name, task);
    },
  });
}

/**
 * Allows storage administrators to prune. If a single guest is specified, also allows users who may back up
 * that guest.
 */
function authorizePrune(call: Call, storage: string, vmid: number | undefined): void {
  if (vmid === undefined || call.can(`/storage/${storage}`, ['Datastore.Allocate']))
    return call.authorize(`/storage/${storage}`, ['Datastore.Allocate']);
  call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
  call.authorize(`/vms/${vmid}`, ['VM.Backup']);
}

/**
 * Checks the permissions that the public API requires for a backup. When all guests or a pool are selected,
 * guests that the caller may not back up are skipped instead of causing an error.
 */
export function authorizeBackup(call: Call, params: Omit<RunParams, 'node'>): void {
  for (const key of ['tmpdir', 'dumpdir', 'script', 'job-id'] as const) {
    if (params[key] !== undefined && !call.isRoot)
      throw new RyokanError('forbidden', msg('access.rootParameter')`only root may use this option: ${key}`);
  }
  for (const key of ['bwlimit', 'ionice', 'performance'] as const)
    if (params[key] !== undefined) call.authorize('/', ['Sys.Modify']);
  const storage = `/storage/${params.storage ?? 'local'}`;
  call.authorize(storage, ['Datastore.AllocateSpace']);
  if (params['copy-to'] !== undefined)
    call.authorize(`/storage/${params['copy-to']}`, ['Datastore.Allocate']);
  if (params['prune-backups'] !== undefined) call.authorize(storage, ['Datastore.Allocate']);
  const scratch = /(?:^|,)storage=([^,]+)/.exec(params.fleecing ?? '')?.[1];
  if (scratch !== undefined) call.authorize(`/storage/${scratch}`, ['Datastore.AllocateSpace']);
  if (params.pool !== undefined) call.authorize(`/pool/${params.pool}`, ['VM.Backup']);
  else for (const vmid of vmidsIn(params.vmid)) call.authorize(`/vms/${vmid}`, ['VM.Backup']);
}

/** Maximum time in ms to wait for stopped backup tasks to exit. */
const stopTimeoutMs = 15_000;

async function stopBackups({ tasks }: Services, call: Call): Promise<void> {
  const { rows } = tasks.list({ source: 'active', typefilter: 'vzdump' });
  const stopped = rows.filter((row) => mayStopTask(call, row));
  for (const { upid } of stopped) await tasks.stop(upid);
  const timeoutSignal = AbortSignal.timeout(stopTimeoutMs);
  await Promise.allSettled(stopped.map(({ upid }) => tasks.wait(upid, timeoutSignal)));
}
