/** Reserves the space for temporary files of unknown size step by step, and charges it to the task's user. */
import { stat, statfs } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { currentTask } from '../../../tasks/current-task.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import { reserveOf } from '../../core/free-space-reserve.ts';
import type { SpaceReservations, TemporaryCharge } from '../../core/space-reservations.ts';

const maxStepBytes = 16 * 1024 ** 2;
/** Other tasks may be paused on a full storage, so the wait has an end. */
const turnTimeoutMs = 3600_000;

const placeOf = async (folder: string): Promise<string> => `device:${(await stat(folder)).dev}`;

export class ScratchSpace {
  /** Set if the space ran out while other tasks had temporary files on the same file system. */
  wasContended = false;
  private usedBytes = 0;
  private grantedBytes = 0;
  private endReservation = () => {};
  private queue: Promise<void> = Promise.resolve();
  private readonly charge: TemporaryCharge | undefined;

  constructor(
    readonly folder: string,
    private readonly reservations: SpaceReservations | undefined,
  ) {
    this.charge = reservations?.newCharge();
  }

  /** Call this before writing `bytes`. Rejects before the file system is full, because it may hold the node's databases. */
  take(bytes: number): Promise<void> {
    this.queue = this.queue.then(async () => {
      this.usedBytes += bytes;
      await this.charge?.growTo(this.usedBytes);
      if (this.usedBytes > this.grantedBytes) await this.grantStep(bytes);
    });
    return this.queue;
  }

  /** Only the next step is reserved. Written data is already deducted from the free space. */
  private async grantStep(bytes: number): Promise<void> {
    const place = await placeOf(this.folder);
    const reserve = reserveOf(await statfs(this.folder));
    const step = Math.min(maxStepBytes, reserve);
    const endPrevious = this.endReservation;
    this.endReservation = this.reservations?.reserve(place, bytes + step) ?? endPrevious;
    endPrevious();
    const others = this.reservations?.reserved(place).others ?? 0;
    this.grantedBytes = this.usedBytes + step;
    // One more step stays free for writers that reserve nothing.
    const needed = others + bytes + 2 * step + reserve;
    const fits = () => statfs(this.folder).then(({ bavail, bsize }) => bavail * bsize >= needed);
    if (await fits()) return;
    await this.reservations?.makeRoomIn(this.folder, needed);
    if (await fits()) return;
    this.wasContended = others > 0;
    throw new RyokanError(
      'no-space',
      msg`[oci.noScratchSpace] there is not enough free space in '${this.folder}' to decompress the image`,
    );
  }

  /** Never rejects, and can be repeated. */
  async release(): Promise<void> {
    await this.queue.catch(() => {});
    this.endReservation();
    await this.charge?.release();
  }
}

/**
 * Tasks share the space while it lasts. If it runs out because of other tasks, `work` runs once more after they have
 * ended. It must therefore remove its files when it fails, and change nothing else before it has all its space.
 */
export async function withScratchSpace<T>(
  folder: string,
  reservations: SpaceReservations | undefined,
  signal: AbortSignal | undefined,
  work: (space: ScratchSpace) => Promise<T>,
): Promise<T> {
  const attempt = (space: ScratchSpace) => work(space).finally(() => space.release());
  const shared = new ScratchSpace(folder, reservations);
  try {
    return await attempt(shared);
  } catch (error) {
    if (!shared.wasContended || !reservations) throw error;
  }
  currentTask()?.log(
    msg`[oci.waitsForScratchSpace] waiting for other tasks that use the space in '${folder}'`,
  );
  const place = await placeOf(folder);
  const alone = async () => {
    const isFree = () => reservations.reserved(place).others === 0;
    await waitUntil(isFree, { intervalMs: 200, timeoutMs: turnTimeoutMs, signal });
    return attempt(new ScratchSpace(folder, reservations));
  };
  return reservations.locks.with(`scratch-${place}`, alone, { timeout: turnTimeoutMs, signal });
}
