/** Creates the volumes of an incoming VM on the target node. */
import { parseVolumeId, withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties, GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { settleCopyUndo } from '../../guests/core/copy/undo-names.ts';
import { allocateCopyTarget } from '../../guests/core/copy/volume-copy.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { createCloudInitDrive } from '../../guests/qemu/cloud-init/drive.ts';
import { writeCloudInit } from '../../guests/qemu/cloud-init/refresh.ts';
import { requireQemuConfig } from '../../guests/qemu/config.ts';
import { salvageDrive } from '../../guests/qemu/drive-value.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { guestAccount } from '../../guests/qemu/guest-account.ts';
import { volumesIn } from '../../placement/qemu/local-volumes.ts';
import { withLocalVolumeIds } from '../../replication/target/snapshots.ts';
import { openStream, type StreamAddress } from '../../storage/copy/streams/node-stream.ts';
import { receiveVolume } from '../../storage/copy/streams/volume-streams.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type PlacedVolume, withPlacedVolumes } from '../placed-volumes.ts';
import { withReplicaNames } from '../replica.ts';
import type { MovingVolume, VmOffer } from './offer.ts';

export interface TargetVolumes {
  /** The config, rewritten to use this node's volumes. */
  readonly file: GuestConfigFile;
  /** IDs of the empty volumes that the source has yet to fill, by the key that they have in the offer. */
  readonly empty: ReadonlyMap<string, string>;
}

export async function createTargetVolumes(
  services: GuestServices,
  vmid: number,
  origin: GuestConfigFile,
  { volumes, streams = {} }: Pick<VmOffer, 'volumes' | 'streams'>,
  task: TaskContext,
): Promise<TargetVolumes> {
  // Streamed volumes keep their names, so they must exist before the others take the first free ones.
  const displaced = await displacedVolumes(services, origin, volumes);
  for (const volume of volumes)
    if (volume.stream && !displaced.includes(volume))
      await fetchVolume(services, vmid, volume, streams[volume.volid], task);
  const replicas = volumes.flatMap(({ volid, isReplica }) => (isReplica ? [volid] : []));
  let file = await withLocalVolumeIds(services, qemuDriver, origin, replicas);
  const placed = new Map<string, PlacedVolume>();
  const empty = new Map<string, string>();
  const missing = volumes.filter(({ isReplica, stream }) => !isReplica && !stream);
  for (const volume of await withReplicaNames(services, vmid, missing)) {
    if (volume.generated) {
      file = withCloudInit(file, volume.volid, await placeCloudInit(services, vmid, origin, volume, task));
      continue;
    }
    // The source addresses a volume by its key.
    if (empty.has(volume.key)) throw new Error(`the other node offers two volumes as '${volume.key}'`);
    const volid = await allocateDisk(services, vmid, volume, task);
    placed.set(volume.volid, { volid });
    empty.set(volume.key, volid);
  }
  for (const volume of displaced) {
    const volid = await fetchVolume(services, vmid, volume, streams[volume.volid], task, false);
    placed.set(volume.volid, { volid });
  }
  return { file: withPlacedVolumes(qemuDriver.config, file, placed), empty };
}

/**
 * Returns the streamed volumes that need another name, because this node has a volume with theirs, such as an outdated
 * replica. A volume that a snapshot references cannot be renamed.
 */
async function displacedVolumes(
  services: GuestServices,
  origin: GuestConfigFile,
  volumes: readonly MovingVolume[],
): Promise<MovingVolume[]> {
  const streamed = volumes.filter(({ stream }) => stream);
  const renamable = volumesIn(origin).flatMap(({ volid, inSnapshot }) => (inSnapshot ? [] : volid));
  const displaced: MovingVolume[] = [];
  for (const volume of streamed)
    if (renamable.includes(volume.volid) && (await volumeExists(services, withoutBase(volume.volid))))
      displaced.push(volume);
  return displaced;
}

/** A disk that changes storages gets the format that a disk move would choose. */
async function allocateDisk(
  services: GuestServices,
  vmid: number,
  { key, volid, storage, format, size, name }: MovingVolume & { readonly name?: string },
  task: TaskContext,
): Promise<string> {
  const { capabilities } = await services.storage.driver(storage);
  const preferred =
    storage === parseVolumeId(volid).storage
      ? format
      : qemuDriver.volumes.copyFormat({ key, format }, capabilities, undefined);
  const source = { volid, name: '', content: 'images', format, size, used: size } as const;
  const plan = { key, source, storage, name, format: preferred ?? format, size };
  const onPlaced = (created: string) => task.undo(settleCopyUndo, { vmid, volid: created });
  return (await allocateCopyTarget(services, plan, vmid, task, onPlaced)).volid;
}

/** Fetches a volume with all of its contents, and returns its ID on this node. */
async function fetchVolume(
  services: GuestServices,
  vmid: number,
  { volid, storage, format, stream }: MovingVolume,
  address: StreamAddress | undefined,
  task: TaskContext,
  keepsName = true,
): Promise<string> {
  if (!address || !stream) throw new Error(`the other node does not send '${volid}'`);
  const { name } = parseVolumeId(volid);
  const undoable = {
    ...task,
    undo: (undo: string, args: Readonly<Record<string, string | number>>) =>
      undo === 'volume.remove'
        ? task.undo(settleCopyUndo, { vmid, volid: String(args.volid) })
        : task.undo(undo, args),
  };
  const wanted = {
    storage,
    format: stream,
    volume: format,
    vmid,
    ...(keepsName ? { name: name.slice(name.lastIndexOf('/') + 1) } : {}),
  };
  const createdVolid = await receiveVolume(
    services,
    wanted,
    await openStream(address, task.signal),
    undoable,
  );
  task.log(msg`[storage.volumeCreated] created volume '${createdVolid}'`);
  return createdVolid;
}

async function placeCloudInit(
  services: GuestServices,
  vmid: number,
  { properties }: GuestConfigFile,
  { volid: file, storage, format }: MovingVolume,
  task: TaskContext,
): Promise<string> {
  const undoable = {
    log: task.log,
    undo: (_name: string, { volid }: Readonly<Record<string, string | number>>) =>
      task.undo(settleCopyUndo, { vmid, volid: String(volid) }),
  };
  const drive = storage === parseVolumeId(file).storage ? { file, format } : { file };
  const { file: volid } = await createCloudInitDrive(services, vmid, drive, storage, undoable);
  await writeCloudInit(services, vmid, requireQemuConfig(properties, vmid), volid, guestAccount(), task);
  return volid;
}

/** Replaces the volume of the cloud-init drive, which `withPlacedVolumes` skips because it is a CD-ROM drive. */
function withCloudInit(file: GuestConfigFile, from: string, to: string): GuestConfigFile {
  const { isVolumeKey, withVolume } = qemuDriver.config;
  const replaced = (properties: ConfigProperties) =>
    Object.fromEntries(
      Object.entries(properties).map(([key, text]) => [
        key,
        isVolumeKey(key) && salvageDrive(key, text)?.file === from ? withVolume(key, text, to) : text,
      ]),
    );
  return {
    ...file,
    properties: replaced(file.properties),
    pending: { ...file.pending, properties: replaced(file.pending.properties) },
    snapshots: Object.fromEntries(
      Object.entries(file.snapshots).map(([name, section]) => [name, replaced(section)]),
    ),
  };
}
