/** Creates OSDs on logical volumes with ceph-volume, whose systemd units bring them back at boot. */
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ensureDir } from '../../../host/files.ts';
import { ExecError } from '../../../host/process/exec.ts';
import { runTool } from '../../../host/process/tools.ts';
import { stableDiskPath } from '../../../storage/hardware/disks/read.ts';
import type { CephServices, CephTask } from '../../ceph-services.ts';
import { cephChange, invalidateCephCache } from '../../command.ts';
import { enableDaemon, startDaemon, usesSystemd } from '../../daemons/units.ts';
import type { OsdBackend } from '../backend.ts';
import { writeKeyring } from '../keyring.ts';
import { osdDaemon } from '../osd-map.ts';
import { resolveDevice } from '../request.ts';
import { allocateVolumes, planPlacement } from './allocate.ts';
import { eraseVolumes } from './erase.ts';
import { readOwnPartitions } from './partitions.ts';
import { groupByOsd, readOsdVolumes, readUnfilteredOsds } from './volumes.ts';

const volumeOptions = { block: '--data', db: '--block.db', wal: '--block.wal' } as const;
const bootstrapFolder = '/var/lib/ceph/bootstrap-osd';

export const lvmBackend = (services: CephServices): OsdBackend => ({
  list: async () => groupByOsd(await readOsdVolumes()),
  listUnfiltered: readUnfilteredOsds,

  async assertUsable(request, erasedUuid) {
    await planPlacement(services, request, erasedUuid);
  },

  async lastingPath(path, erasedUuid) {
    const device = await resolveDevice(path);
    // A partition that was created for the OSD is removed with it, so the successor gets its own on that disk.
    const partition = (await readOwnPartitions(erasedUuid)).find((own) => own.path === device);
    return stableDiskPath(partition?.disk ?? device);
  },

  async prepare(request, osd, task) {
    await writeBootstrapKeyring(task.signal);
    const volumes = await allocateVolumes(services, request, osd);
    const args = [
      ...['--cluster-fsid', osd.clusterFsid, '--osd-fsid', osd.uuid],
      ...(osd.id === undefined ? [] : ['--osd-id', String(osd.id)]),
      ...[...volumes].flatMap(([type, volume]) => [volumeOptions[type], volume]),
      ...(request.encrypted ? ['--dmcrypt'] : []),
      ...(request.deviceClass ? ['--crush-device-class', request.deviceClass] : []),
    ];
    await cephVolume('prepare', args, task);
  },

  async activate(id, uuid, task) {
    await cephVolume('activate', [...(usesSystemd() ? [] : ['--no-systemd']), String(id), uuid], task);
    if (usesSystemd()) return;
    await enableDaemon(osdDaemon(id));
    await startDaemon(osdDaemon(id), task.signal);
  },

  erase: eraseVolumes,
});

/** The keyring is written every time, because an existing one may belong to an earlier cluster. */
async function writeBootstrapKeyring(signal: AbortSignal): Promise<void> {
  const args = ['auth', 'get-or-create', 'client.bootstrap-osd', 'mon', 'allow profile bootstrap-osd'];
  const { stdout } = await cephChange(args, { signal });
  await ensureDir(bootstrapFolder);
  await writeKeyring(join(bootstrapFolder, 'ceph.keyring'), stdout);
}

/** ceph-volume prints the commands that it runs, with keys among their arguments, and the tags of volumes. */
export const redactKeys = (line: string): string =>
  line.replace(/\bAQ[A-Za-z0-9+/]{30,}={0,2}|(?<=(?:--add-key |key ?= ?|secret=))[^\s,)'"]+/g, '(hidden)');

async function cephVolume(action: string, args: readonly string[], task: CephTask): Promise<void> {
  try {
    await runTool('ceph-volume', ['lvm', action, ...args], {
      signal: task.signal,
      waitForExitOnAbort: true,
      timeout: 1_800_000,
      onLine: (line) => task.log(redactKeys(line)),
    });
  } catch (error) {
    task.signal.throwIfAborted();
    // The cause is not attached, because it contains the output with the keys.
    if (!(error instanceof ExecError)) throw error;
    throw new RyokanError(
      'failed',
      msg`[ceph.osdVolumeToolFailed] 'ceph-volume lvm ${action}' failed. See the task log and /var/log/ceph/ceph-volume.log. The cause: ${redactKeys(error.message)}`,
    );
  } finally {
    invalidateCephCache();
  }
}
