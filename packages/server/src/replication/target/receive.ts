/** Target side of a replication. Creates volumes that match the source's and receives their changes. */
import { once } from 'node:events';
import type { TLSSocket } from 'node:tls';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import type { VolumeFormat } from '../../storage/driver.ts';
import type { NbdClient } from '../../storage/nbd/client.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { type IncrementPart, isMark, readRecords } from '../increment.ts';
import { readLine } from '../lines.ts';
import { digestedParts, withSize } from '../qemu/compared-disk.ts';
import { IncrementFile } from '../qemu/increment-file.ts';
import { applyIncrement, fitVolumes } from './apply-increment.ts';
import { assertNoOrphan } from './orphans.ts';
import {
  commitIncrement,
  isReplicaVolumeComplete,
  mergeIncrement,
  type Replica,
  readReplica,
  replicaPaths,
  withPointInTime,
  writeReplica,
} from './replica.ts';
import {
  hasDisk,
  isSameReplicaSnapshot,
  type ReplicaSnapshot,
  removeReplicaSnapshots,
  volumesIn,
} from './snapshots.ts';
import { withSource } from './source-connection.ts';

export interface ReplicaVolume {
  /**
   * Config key such as `scsi0`. A volume that exists only in a snapshot has a key such as
   * `before-update.scsi1`, and a snapshot's memory has `before-update.vmstate`.
   */
  readonly key: string;
  /** Volume ID without the base prefix of a linked clone, because the replica is a standalone copy. */
  readonly volid: string;
  readonly format: VolumeFormat;
  /** Size in bytes. */
  readonly size: number;
}

export interface ReplicaOffer {
  readonly vmid: number;
  readonly volumes: readonly ReplicaVolume[];
  /** All snapshots that the replica should have, oldest first. Older nodes omit this. */
  readonly snapshots?: readonly ReplicaSnapshot[];
  /** True if the target node previously owned the guest, so that its volumes are older versions of these. */
  readonly hadGuest: boolean;
  /** CIDR of the network to use. */
  readonly network?: string;
  /** True for a container, which is replicated file by file instead of block by block. */
  readonly isContainer?: boolean;
}

/** The first line that the target sends, describing its replica. */
export interface ReplicaGreeting {
  readonly moments: readonly string[];
  /** Keys of the disks for which the target has no data. */
  readonly fresh: readonly string[];
  /**
   * Keys of the disks that do not match any point in time, which are the fresh ones and those left by an
   * interrupted run. Older nodes omit this and report no `moments` in that case.
   */
  readonly unfinished?: readonly string[];
  /** Omitted by older nodes, which do not replicate snapshots. */
  readonly snapshots?: readonly ReplicaSnapshot[];
}

/**
 * How a disk is transferred:
 * - `changes`: only the changes since a point in time that both nodes know.
 * - `compare`: only the parts whose digests differ.
 * - `all`: the whole disk.
 * - `kept`: nothing, because the volume never changes.
 */
export type SendMode = 'changes' | 'compare' | 'all' | 'kept';

/** The first line that the source sends. */
export interface ReplicaHead {
  readonly moment: string;
  /** Transfer mode of each volume, in the order of the offer. */
  readonly modes: readonly SendMode[];
  /** Disk sizes in bytes for the first state that is sent. Defaults to the sizes in the offer. */
  readonly sizes?: readonly number[];
}

export async function receiveReplica(
  services: GuestServices,
  job: string,
  offer: ReplicaOffer,
  task: TaskContext,
): Promise<void> {
  await services.locks.with(
    `replica-${job}`,
    async () => {
      await mergeIncrement(services, job, task);
      const { replica, fresh } = await prepareReplicaVolumes(services, job, offer, task);
      await withSource(services, { job, network: offer.network }, task, (connection) =>
        receive(services, job, { offer, replica, fresh }, connection, task),
      );
    },
    { signal: task.signal },
  );
}

interface ReceiveState {
  readonly offer: ReplicaOffer;
  readonly replica: Replica;
  readonly fresh: readonly string[];
}

/** Creates missing volumes, and removes the volumes and snapshots that the guest no longer has. */
export async function prepareReplicaVolumes(
  services: GuestServices,
  job: string,
  offer: ReplicaOffer,
  task: TaskContext,
): Promise<Omit<ReceiveState, 'offer'>> {
  const { vmid, volumes, hadGuest } = offer;
  const { storage, store, settings, paths } = services;
  if (guestOwner(store, vmid)?.node === settings.node) throw new Error(`guest ${vmid} belongs to this node`);
  await assertNoOrphan(services, vmid);
  const known = readReplica(paths, job);
  const volids = volumes.map(({ volid }) => volid);
  const old = (known?.volumes ?? []).filter((volid) => !volids.includes(volid));
  for (const volid of old) await storage.remove(volid).catch(() => {});
  const fresh: string[] = [];
  for (const volume of volumes) {
    const { key, volid } = volume;
    if (await volumeExists(services, volid)) {
      if (known?.volumes.includes(volid) || hadGuest) continue;
      throw new RyokanError(
        'exists',
        msg(
          'replication.foreignVolume',
        )`Volume '${volid}' already exists on node '${settings.node}' and is no copy of this guest. Remove or rename it there`,
      );
    }
    await createVolume(services, offer, volume, task);
    fresh.push(key);
  }
  const replica = replicaFor(offer, known, fresh);
  await writeReplica(paths, job, replica);
  for (const { key, volid } of volumes) {
    const isLeft = replica.unfinished?.includes(volid) && !fresh.includes(key);
    if (!isLeft && replica.snapshots?.length === known?.snapshots?.length) continue;
    const isWanted = (name: string) =>
      replica.snapshots?.some((snapshot) => snapshot.name === name && hasDisk(snapshot, volid));
    await removeReplicaSnapshots(services, volid, (name) => !isWanted(name));
  }
  return { replica, fresh };
}

/**
 * Returns the part of an existing replica that is still valid for this run. `fresh` lists the keys of newly
 * created volumes.
 */
export function replicaFor(
  { vmid, volumes, snapshots: wanted }: ReplicaOffer,
  known: Replica | undefined,
  fresh: readonly string[],
): Replica {
  const unfinished = volumes.flatMap(({ key, volid }) =>
    known && !fresh.includes(key) && isReplicaVolumeComplete(known, volid) ? [] : [volid],
  );
  const before = known?.snapshots ?? [];
  const snapshots = before.filter(
    (snapshot) =>
      wanted?.some((other) => isSameReplicaSnapshot(snapshot, other)) &&
      !volumesIn(snapshot).some((volid) => unfinished.includes(volid)),
  );
  // If a snapshot older than the replica must be sent again, the recent changes are not enough to rebuild it.
  // Dropping the known points in time forces a full comparison.
  const isOld = ({ name, time }: ReplicaSnapshot) =>
    known?.snapshots === undefined ||
    before.some((existing) => existing.name === name && existing.time === time);
  const resendsOldSnapshot = wanted?.some(
    (snapshot) => isOld(snapshot) && !snapshots.some((other) => isSameReplicaSnapshot(snapshot, other)),
  );
  // Older nodes assume that a replica with any known point in time has all its disks.
  const isComparable = wanted !== undefined || unfinished.length === 0;
  return {
    vmid,
    volumes: volumes.map(({ volid }) => volid),
    unfinished,
    snapshots,
    moments: !resendsOldSnapshot && isComparable ? (known?.moments ?? []) : [],
  };
}

async function createVolume(
  { storage }: GuestServices,
  { vmid, snapshots = [] }: ReplicaOffer,
  { volid, format, size }: ReplicaVolume,
  task: TaskContext,
): Promise<void> {
  const { storage: storageId, name } = parseVolumeId(volid);
  // Start with the size that the volume had in its oldest snapshot.
  const first = snapshots.flatMap(({ disks }) => disks.filter((disk) => disk.volid === volid))[0];
  const created = await storage.allocate(storageId, {
    vmid,
    format,
    size: first?.size || size,
    name: name.slice(name.lastIndexOf('/') + 1),
  });
  task.log(msg('storage.volumeCreated')`created volume '${created}'`);
}

async function receive(
  services: GuestServices,
  job: string,
  { offer, replica, fresh }: ReceiveState,
  connection: TLSSocket,
  task: TaskContext,
): Promise<void> {
  const { moments, snapshots = [], unfinished = [] } = replica;
  const volids = offer.volumes.map(({ volid }) => volid);
  const greeting: ReplicaGreeting = {
    moments,
    fresh,
    snapshots,
    unfinished: offer.volumes.flatMap(({ key, volid }) => (unfinished.includes(volid) ? [key] : [])),
  };
  connection.write(`${JSON.stringify(greeting)}\n`);
  const input = new ByteReader(connection);
  const head = JSON.parse(await readLine(input)) as ReplicaHead;
  const tailRecords = await fitVolumes(services, volids, head.sizes ?? offer.volumes.map(({ size }) => size));
  // An incomplete volume has no consistent state to protect, so its data is written directly instead of being
  // staged.
  const isDirect = (volid: string) => unfinished.includes(volid);
  const file = volids.every(isDirect)
    ? undefined
    : new IncrementFile(replicaPaths(services.paths, job).increment);
  try {
    const parts = (async function* () {
      yield* tailRecords;
      yield* readRecords(input);
    })();
    const direct = directParts(parts, volids, isDirect, file);
    await applyIncrement(services, volids, direct, task, (disks) => {
      const comparing = sendDigests(connection, disks, head, task.signal);
      comparing.catch(() => connection.destroy());
      return comparing;
    });
    await file?.finish();
  } catch (error) {
    file?.abandon();
    throw error;
  }
  const result = { moment: head.moment, snapshots: offer.snapshots ?? [] };
  if (file) {
    await commitIncrement(services.paths, job, { ...result, volumes: volids });
    await mergeIncrement(services, job, task);
  } else await writeReplica(services.paths, job, withPointInTime(replica, result));
}

/** Yields the parts that are written directly to volumes, and stages all others in `file`. */
export async function* directParts(
  parts: AsyncIterable<IncrementPart>,
  volids: readonly string[],
  isDirect: (volid: string) => boolean,
  file: Pick<IncrementFile, 'add'> | undefined,
): AsyncGenerator<IncrementPart> {
  for await (const part of parts) {
    if (!isMark(part)) {
      if (isDirect(volids[part.disk] ?? '')) yield part;
      else await file?.add(part);
      continue;
    }
    await file?.add(part);
    const { snapshot, sizes } = part;
    const disks = snapshot.disks.filter(({ volid }) => isDirect(volid));
    const own = sizes.map((size, number) => (isDirect(volids[number] ?? '') ? size : 0));
    if (disks.length > 0) yield { snapshot: { ...snapshot, disks }, sizes: own };
  }
}

/** Sends the digests of the disks in `compare` mode, so that the source can compare them with its own. */
async function sendDigests(
  connection: TLSSocket,
  disks: readonly NbdClient[],
  { modes, sizes = [] }: ReplicaHead,
  signal: AbortSignal,
): Promise<void> {
  for (const [index, disk] of disks.entries()) {
    if (modes[index] !== 'compare') continue;
    for await (const { digest } of digestedParts(withSize(disk, sizes[index] ?? disk.size), signal))
      if (!connection.write(digest))
        await Promise.race([once(connection, 'drain'), once(connection, 'close')]);
  }
}
