/**
 * Sends a guest's disks as a sequence of states: each snapshot that the target lacks, oldest first, followed
 * by the current state. Only the differences between consecutive states are sent.
 */

import type { ReadDisk } from '../../storage/copy/blocks/reader.ts';
import { withSize } from '../../transfer/increment/compared-disk.ts';
import type { ReplicaSnapshot } from '../../transfer/increment/format.ts';
import type { IncrementWriter, SentDisk } from '../../transfer/increment/writer.ts';
import type { ReplicaVolume } from '../protocol.ts';
import { hasDisk } from '../target/snapshots.ts';

/** Opens a disk at the given snapshot, or in its current state if `snapshot` is undefined. */
export type OpenState = (
  volume: ReplicaVolume,
  snapshot: ReplicaSnapshot | undefined,
  work: (disk: ReadDisk, changes?: SentDisk['changes']) => Promise<void>,
) => Promise<void>;

export interface SentStates {
  readonly volumes: readonly ReplicaVolume[];
  /** Snapshots that the target lacks. */
  readonly missing: readonly ReplicaSnapshot[];
  /** Send mode for the first state of each volume. */
  readonly modes: readonly SentDisk['mode'][];
  readonly open: OpenState;
  readonly onProgress: (fraction: number, volume: ReplicaVolume) => void;
  readonly onSent: (volume: ReplicaVolume, snapshot: ReplicaSnapshot | undefined, bytes: number) => void;
}

/**
 * Returns the first snapshot at or after index `from` that contains the volume. Returns undefined, which
 * means the current state, if no such snapshot exists.
 */
const stateFrom = (missing: readonly ReplicaSnapshot[], from: number, { volid }: ReplicaVolume) =>
  missing.slice(from).find((snapshot) => hasDisk(snapshot, volid));

const sizeIn = (snapshot: ReplicaSnapshot | undefined, { volid, size }: ReplicaVolume): number =>
  snapshot?.disks.find((disk) => disk.volid === volid)?.size || size;

/**
 * Returns the size in bytes of each volume. The size is taken from the first snapshot at or after index
 * `from` that contains the volume, or else from the current state.
 */
export const sizesFrom = (
  { volumes, missing }: Pick<SentStates, 'volumes' | 'missing'>,
  from: number,
): number[] => volumes.map((volume) => sizeIn(stateFrom(missing, from, volume), volume));

export async function sendStates(
  writer: Pick<IncrementWriter, 'add' | 'sendDisk'>,
  states: SentStates,
): Promise<void> {
  const { volumes, missing, modes, open, onProgress, onSent } = states;
  const steps = volumes.length + missing.reduce((sum, { disks }) => sum + disks.length, 0);
  let done = 0;
  const send = async (number: number, from: number, before?: ReplicaSnapshot) => {
    const volume = volumes[number] as ReplicaVolume;
    const state = stateFrom(missing, from, volume);
    const mode = modes[number] ?? 'all';
    const step = done++;
    if (mode === 'kept') return;
    const sendFrom = (disk: ReadDisk, changes: SentDisk['changes'], old?: ReadDisk) =>
      writer.sendDisk({
        number,
        mode,
        changes,
        disk: withSize(disk, sizeIn(state, volume)),
        ...(old ? { before: withSize(old, sizeIn(state, volume)) } : {}),
        onProgress: (fraction) => onProgress((step + fraction) / steps, volume),
      });
    await open(volume, state, async (disk, changes) => {
      let bytes = 0;
      if (!before) bytes = await sendFrom(disk, changes);
      else
        await open(volume, before, async (old) => {
          bytes = await sendFrom(disk, changes, old);
        });
      onSent(volume, state, bytes);
    });
  };
  for (const number of volumes.keys()) await send(number, 0);
  for (const [index, snapshot] of missing.entries()) {
    await writer.add({ snapshot, sizes: sizesFrom(states, index + 1) });
    for (const [number, { volid }] of volumes.entries())
      if (hasDisk(snapshot, volid)) await send(number, index + 1, snapshot);
  }
}
