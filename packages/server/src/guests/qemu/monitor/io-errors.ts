/** Tracks the I/O errors of a running VM's disks and checks whether a full storage has free space again. */
import type { GuestServices } from '../../core/guest-services.ts';
import { salvageGuest } from '../../core/guest-store.ts';
import { refersToVolume, salvageDrive } from '../drive-value.ts';
import { type QmpClient, type QmpEvent, withDeadline } from '../qmp/client.ts';
import { type DiskStorage, type FailingDisk, hasSpaceToResume } from './guest-warning.ts';

/** The most recent BLOCK_IO_ERROR event of a disk. */
export interface BlockError {
  readonly operation: string;
  readonly reason: string;
  readonly noSpace: boolean;
  readonly paused: boolean;
  /** Milliseconds since the epoch. */
  readonly time: number;
}

/** How long to keep showing an error that was reported to the guest and did not pause the VM. */
const reportedErrorTtlMs = 10 * 60_000;

/** Records the most recent error event of each disk. */
export class BlockErrors {
  private readonly byKey = new Map<string, BlockError>();

  record({ data, time }: QmpEvent): void {
    const key = keyOfNode(data['node-name']) ?? keyOfDevice(data['qom-path']);
    if (key === undefined) return;
    this.byKey.set(key, {
      operation: data.operation === 'read' ? 'read' : 'write',
      reason: String(data.reason ?? 'input/output error'),
      noSpace: data.nospace === true,
      paused: data.action === 'stop',
      time,
    });
  }

  /**
   * Clears the errors that paused the VM. QEMU retries the failed requests on resume and emits a new event if
   * they fail again.
   */
  resumed(): void {
    for (const [key, error] of this.byKey) if (error.paused) this.byKey.delete(key);
  }

  /** Returns the errors that have not expired. */
  current(): ReadonlyMap<string, BlockError> {
    for (const [key, { paused, time }] of this.byKey) {
      if (!paused && Date.now() - time > reportedErrorTtlMs) this.byKey.delete(key);
    }
    return this.byKey;
  }
}

/** Extracts the drive key from a node name such as `drive-scsi0` or, for a disc, `drive-ide2-2`. */
const keyOfNode = (node: unknown): string | undefined =>
  /^drive-([a-z]+\d+)(?:-\d+)?$/.exec(String(node ?? ''))?.[1];

/**
 * Extracts the drive key from a device ID or path, such as `scsi0` or
 * `/machine/peripheral/virtio0/virtio-backend`.
 */
export const keyOfDevice = (device: unknown): string | undefined =>
  /^(?:\/machine\/peripheral\/)?([a-z]+\d+)(?:\/|$)/.exec(String(device ?? ''))?.[1];

/** An entry returned by `query-block`. */
interface BlockDevice {
  readonly qdev?: string;
  /** `ok`, `failed` or `nospace`. Present only for disks that pause the VM on error. */
  readonly 'io-status'?: string;
}

/**
 * Returns the disks that are currently failing. Also works for a VM that was paused before this process
 * started listening for events.
 */
export async function failingDisks(
  services: GuestServices,
  vmid: number,
  qmp: QmpClient,
  errors: ReadonlyMap<string, BlockError>,
): Promise<FailingDisk[]> {
  const found = new Map<string, Pick<FailingDisk, 'operation' | 'reason' | 'noSpace' | 'paused'>>(errors);
  for (const { qdev, 'io-status': status = 'ok' } of await qmp.execute<BlockDevice[]>('query-block')) {
    const key = keyOfDevice(qdev);
    if (key === undefined || status === 'ok' || found.get(key)?.paused) continue;
    found.set(key, {
      operation: 'write',
      reason: 'input/output error',
      paused: true,
      noSpace: status === 'nospace',
    });
  }
  const { properties } = salvageGuest(services.store, 'qemu', services.settings.node, vmid).file;
  return Promise.all(
    [...found].map(async ([key, { operation, reason, noSpace, paused }]) => {
      const volid = volumeOf(key, properties[key]);
      const storage = volid === undefined ? undefined : await storageOf(services, volid);
      return { key, operation, reason, noSpace, paused, volid, storage };
    }),
  );
}

function volumeOf(key: string, text: string | undefined): string | undefined {
  const drive = text === undefined ? undefined : salvageDrive(key, text);
  return drive && refersToVolume(drive) ? drive.file : undefined;
}

/** Timeout for the storage status query. An unreachable storage may hang instead of failing. */
const storageTimeoutMs = 2_000;

async function storageOf(services: GuestServices, volid: string): Promise<DiskStorage> {
  const name = volid.slice(0, volid.indexOf(':'));
  try {
    const summary = services.storage.summary(name);
    const { active, available, total } = await withDeadline(
      summary,
      { timeout: storageTimeoutMs },
      'no answer',
    );
    return { name, ...(active ? { space: { free: available, total } } : {}) };
  } catch {
    return { name };
  }
}

/**
 * Returns true if the VM was paused only by out-of-space errors and all affected storages have enough free
 * space again.
 */
export function canResumeAfterNoSpace(disks: readonly FailingDisk[]): boolean {
  const paused = disks.filter((disk) => disk.paused);
  return (
    paused.length > 0 &&
    paused.every(({ noSpace, storage }) => noSpace && storage?.space && hasSpaceToResume(storage.space))
  );
}
