/**
 * Source side of VM replication. It captures the disks at one point in time and sends the data that the
 * target lacks. The dirty bitmaps are cleared only after the target has received everything.
 */

import { stat } from 'node:fs/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { withQmp } from '../../guests/qemu/lifecycle/power.ts';
import { isRunning } from '../../guests/qemu/lifecycle/process.ts';
import { needsDiskCopies } from '../../guests/qemu/point-in-time/copied-disks.ts';
import { trackedSince } from '../../guests/qemu/point-in-time/dirty-bitmaps.ts';
import { readVm } from '../../guests/qemu/point-in-time/read-vm.ts';
import { advanceSavedBitmaps } from '../../guests/qemu/saved-bitmaps/records.ts';
import type { ReadDisk } from '../../storage/copy/blocks/reader.ts';
import { openStream } from '../../storage/copy/streams/node-stream.ts';
import { withImage } from '../../storage/images/image-server.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { DataConnections } from '../../transfer/data-connections.ts';
import type { ReplicaSnapshot, SendMode, SnapshotDisk } from '../../transfer/increment/format.ts';
import { readLine } from '../../transfer/increment/lines.ts';
import { IncrementWriter, type SentDisk } from '../../transfer/increment/writer.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import type { ReplicationJob } from '../jobs.ts';
import type { ReplicaVolume } from '../protocol.ts';
import type { OutgoingReplica, ReplicaContents, ReplicaTarget, SyncResult } from '../strategy.ts';
import { isSameReplicaSnapshot } from '../target/snapshots.ts';
import { type OpenState, sendStates, sizesFrom } from './disk-states.ts';
import { momentPrefix, newMoment, usableMoments } from './moments.ts';
import type { ReplicaGreeting, ReplicaHead } from './protocol.ts';

/** Number of bytes covered by one bit of QEMU's dirty bitmaps. */
const granularity = 64 * 1024;

/** Returns the name that takes the place of the storage in the names of a job's dirty bitmaps. */
const seriesOf = ({ id }: ReplicationJob): string => `replication-${id}`;

export async function sendDisks(outgoing: OutgoingReplica): Promise<SyncResult> {
  const { services, guest, previous, task } = outgoing;
  const unchanged = guest.isRunning() ? undefined : await changeTimes(services, outgoing);
  const lastSync = Math.floor(Date.now() / 1000);
  const target = await outgoing.startTarget();
  const connection = await openStream(target.address, task.signal);
  let dataConnections: DataConnections | undefined;
  try {
    const input = new ByteReader(connection);
    const greeting = JSON.parse(await readLine(input)) as ReplicaGreeting;
    const { rate } = outgoing.job;
    const limit = new RateLimit(rate === undefined ? undefined : rate * 1024 ** 2);
    dataConnections = DataConnections.connect(greeting.data);
    dataConnections.closeWith(connection);
    const writer = new IncrementWriter(connection, input, limit, task.signal, dataConnections);
    const isCurrent =
      unchanged !== undefined &&
      unchanged === previous.unchanged &&
      isReplicaAt(previous.moment, greeting, outgoing);
    const moment = newMoment(momentPrefix(services, guest.vmid));
    await (isCurrent ? sendNothing : sendIncrement)(outgoing, { target, writer, greeting, moment });
    return { lastSync, moment, ...(unchanged === undefined ? {} : { unchanged }) };
  } catch (error) {
    // Prefer the error of the target's task, which explains why it closed the connection.
    if (!task.signal.aborted && connection.destroyed) await target.waitForTask();
    throw error;
  } finally {
    connection.destroy();
    await dataConnections?.close();
  }
}

interface Exchange {
  readonly target: ReplicaTarget;
  readonly writer: IncrementWriter;
  readonly greeting: ReplicaGreeting;
  /** ID of the new point in time. */
  readonly moment: string;
}

/** Returns whether the target reports a complete replica of this point in time. */
const isReplicaAt = (
  moment: string | undefined,
  greeting: ReplicaGreeting,
  { snapshots }: ReplicaContents,
): boolean =>
  moment !== undefined &&
  greeting.moments[0] === moment &&
  greeting.unfinished.length === 0 &&
  greeting.snapshots.length === snapshots.length;

async function sendNothing(
  { services, guest, job, volumes, writable, task }: OutgoingReplica,
  { target, writer, moment }: Exchange,
): Promise<void> {
  const head: ReplicaHead = { moment, modes: volumes.map(() => 'kept') };
  await writer.write(Buffer.from(`${JSON.stringify(head)}\n`));
  await writer.end();
  await target.waitForTask();
  await advanceSavedBitmaps(services, guest.vmid, writable, {
    storage: seriesOf(job),
    uuid: moment,
    granularity,
  });
  task.log(msg`[replication.unchanged] VM ${guest.vmid} has not changed since the last run`);
}

async function sendIncrement(
  { services, guest, job, volumes, writable: disks, snapshots, task }: OutgoingReplica,
  { target, writer, greeting, moment }: Exchange,
): Promise<void> {
  const { vmid } = job;
  const series = seriesOf(job);
  const since = await findSyncPoints(services, vmid, series, disks, greeting);
  const missing = snapshots.filter(
    (candidate) => !greeting.snapshots.some((other) => isSameReplicaSnapshot(candidate, other)),
  );
  const states = { volumes, missing: await withActualSizes(services, missing, task) };
  const head: ReplicaHead = {
    moment,
    modes: volumes.map((volume) => modeOf(volume, since, greeting)),
    sizes: sizesFrom(states, 0),
    digestCounts: true,
  };
  const options = {
    ...({ mode: 'snapshot', restart: false, disks } as const),
    skipsFreeze: job.skipsFreeze,
    scratch: parseVolumeId(volumes[0]?.volid ?? '').storage,
    prefersOwnStorage: true,
    tracking: { storage: series, uuid: head.moment, since, granularity },
  };
  await readVm(services, guest, options, task, async ({ open }) => {
    const openCurrent: OpenState = (volume, _none, work) =>
      disks.some(({ key }) => key === volume.key)
        ? open(volume, work)
        : readVolume(services, volume.volid, undefined, task, (disk) => work(disk));
    await writer.write(Buffer.from(`${JSON.stringify(head)}\n`));
    await sendStates(writer, {
      ...states,
      modes: head.modes,
      open(volume, snapshot, work) {
        if (!snapshot) return openCurrent(volume, undefined, work);
        const read = (changes?: SentDisk['changes']) =>
          readVolume(services, volume.volid, snapshot.name, task, (disk) => work(disk, changes));
        return since.has(volume.key)
          ? openCurrent(volume, undefined, (_disk, changes) => read(changes))
          : read();
      },
      onProgress: (fraction, { key }) => task.progress(fraction, key),
      onSent: ({ key, size }, snapshot, bytes) =>
        task.log(
          msg`[replication.sent] ${snapshot ? `${key}@${snapshot.name}` : key}: sent ${readableSize(bytes)} of ${readableSize(size)}`,
        ),
    });
    await writer.end();
    // Wait for the target to finish before QEMU discards the dirty bitmaps.
    await target.waitForTask();
  });
}

/**
 * Chooses the send mode of a volume. A volume that holds a snapshot's memory state never changes, so the
 * target keeps it.
 */
function modeOf(
  { key, volid }: ReplicaVolume,
  since: ReadonlyMap<string, string>,
  { fresh, unfinished, snapshots }: ReplicaGreeting,
): SendMode {
  if (fresh.includes(key)) return 'all';
  if (unfinished.includes(key)) return 'compare';
  if (snapshots.some(({ memory }) => memory === volid)) return 'kept';
  return since.has(key) ? 'changes' : 'compare';
}

/** Measures the disks of the snapshots. The size in a config may be missing or too small, which would cut a disk off. */
async function withActualSizes(
  services: GuestServices,
  snapshots: readonly ReplicaSnapshot[],
  task: TaskContext,
): Promise<ReplicaSnapshot[]> {
  const measured: ReplicaSnapshot[] = [];
  for (const snapshot of snapshots) {
    const disks: SnapshotDisk[] = [];
    for (const { volid } of snapshot.disks)
      await readVolume(
        services,
        volid,
        snapshot.name,
        task,
        async ({ size }) => void disks.push({ volid, size }),
      );
    measured.push({ ...snapshot, disks });
  }
  return measured;
}

/** Reads a snapshot of a volume, or a volume that the VM's QEMU process does not have open. */
async function readVolume(
  { storage, paths }: GuestServices,
  volid: string,
  snapshot: string | undefined,
  task: TaskContext,
  work: (disk: ReadDisk) => Promise<void>,
): Promise<void> {
  const undo = task.undo.bind(task);
  const options = { name: volid, run: paths.run, signal: task.signal, undo, inUse: true };
  await withImage(await storage.imageSource(volid, snapshot), options, work);
}

/**
 * Returns the base for each disk's increment. The base is the newest point in time that exists on the target
 * and has a dirty bitmap in QEMU.
 */
async function findSyncPoints(
  services: GuestServices,
  vmid: number,
  series: string,
  disks: readonly ReplicaVolume[],
  { moments, fresh, unfinished }: ReplicaGreeting,
): Promise<ReadonlyMap<string, string>> {
  const since = new Map<string, string>();
  if (!isRunning(services.paths, vmid) || (await needsDiskCopies(services, vmid))) return since;
  const usable = usableMoments(moments, momentPrefix(services, vmid));
  await withQmp(services, vmid, async (qmp) => {
    for (const { key } of disks) {
      if (key === 'tpmstate0' || fresh.includes(key) || unfinished.includes(key)) continue;
      const tracked = await trackedSince(qmp, key, series);
      const moment = usable.find((candidate) => tracked.includes(candidate));
      if (moment !== undefined) since.set(key, moment);
    }
  });
  return since;
}

/**
 * Returns a fingerprint of the image files' change times and the guest's snapshots. Returns undefined if a
 * volume is not a local file.
 */
async function changeTimes(
  { storage }: GuestServices,
  { volumes, snapshots }: ReplicaContents,
): Promise<string | undefined> {
  const times: string[] = [];
  for (const { volid } of volumes) {
    const { capabilities } = await storage.driver(parseVolumeId(volid).storage);
    const file = capabilities.localPath ? await stat(await storage.path(volid), { bigint: true }) : undefined;
    if (!file?.isFile()) return undefined;
    times.push(`${volid} ${file.ino} ${file.ctimeNs}`);
  }
  return [...times, ...snapshots.map(({ name, time }) => `${name} ${time}`)].join('\n');
}
