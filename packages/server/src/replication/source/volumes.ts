/** Determines which volumes and snapshots of a guest are replicated. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId, withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties, GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { type GuestType, readGuest } from '../../guests/core/guest-store.ts';
import { guestDriver } from '../../guests/drivers.ts';
import { containerVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import { cloudInitDrives, disksOf } from '../../guests/qemu/copy/guest-disks.ts';
import { parseDrive } from '../../guests/qemu/drive-value.ts';
import { isShared } from '../../storage/storage-config.ts';
import type { ReplicaVolume } from '../target/receive.ts';
import { type ReplicaSnapshot, replicaSnapshots } from '../target/snapshots.ts';

interface Candidate {
  readonly key: string;
  readonly volid: string;
  /** False if the volume has `replicate=0`. */
  readonly isWanted: boolean;
}

const disksOfVm = (properties: ConfigProperties): Candidate[] =>
  [...disksOf(properties), ...cloudInitDrives(properties)].map(({ key, volid }) => ({
    key,
    volid,
    isWanted: parseDrive(key, properties[key] ?? '').replicate !== false,
  }));

const treesOfContainer = (properties: ConfigProperties): Candidate[] =>
  containerVolumes(properties).map(({ key, value }) => ({
    key,
    volid: value.volume,
    isWanted: value.replicate !== false,
  }));

/**
 * Returns the volumes that snapshots refer to, including disks that were detached later and memory state
 * volumes.
 */
function inSnapshots(type: GuestType, { snapshots }: GuestConfigFile): Candidate[] {
  const candidates = type === 'qemu' ? disksOfVm : treesOfContainer;
  return Object.entries(snapshots).flatMap(([name, section]) =>
    section.snapstate === undefined
      ? [
          ...candidates(section).map((candidate) => ({ ...candidate, key: `${name}.${candidate.key}` })),
          ...(section.vmstate === undefined
            ? []
            : [{ key: `${name}.vmstate`, volid: section.vmstate, isWanted: true }]),
        ]
      : [],
  );
}

export interface ReplicatedGuest {
  readonly volumes: readonly ReplicaVolume[];
  readonly snapshots: readonly ReplicaSnapshot[];
}

/**
 * Returns the guest's volumes on non-shared storage and the snapshots that contain them. `includeAll` also
 * includes volumes with replicate=0.
 */
export async function replicatedGuest(
  services: GuestServices,
  type: GuestType,
  vmid: number,
  includeAll = false,
): Promise<ReplicatedGuest> {
  const { store, settings, storage } = services;
  const { file } = readGuest(store, type, settings.node, vmid);
  if (file.properties.template === '1')
    throw new RyokanError(
      'unsupported',
      msg(
        'replication.template',
      )`Guest ${vmid} is a template and cannot be replicated. Templates never change: restore a backup of it on the other node`,
    );
  const present = type === 'qemu' ? disksOfVm(file.properties) : treesOfContainer(file.properties);
  const found = new Map<string, Candidate>();
  // The current config comes first, so its options take precedence over those in snapshots.
  for (const candidate of [...present, ...inSnapshots(type, file)]) {
    const volid = withoutBase(candidate.volid);
    if (!found.has(volid)) found.set(volid, { ...candidate, volid });
  }
  const local = [...found.values()].filter(
    ({ volid, isWanted }) =>
      (isWanted || includeAll) && !isShared(storage.config(parseVolumeId(volid).storage)),
  );
  if (local.length === 0)
    throw new RyokanError(
      'state',
      msg('replication.noVolumes')`Guest ${vmid} has no disks on local storages that could be replicated`,
    );
  const volumes: ReplicaVolume[] = [];
  for (const { key, volid } of local) {
    const { format, size } = await storage.info(volid);
    volumes.push({ key, volid, format, size });
  }
  const isCopied = (volid: string) => local.some((other) => other.volid === volid);
  return { volumes, snapshots: replicaSnapshots(guestDriver(services, vmid), file, isCopied) };
}
