/** Tracks the I/O errors of a running VM's disks and checks whether a full storage has free space again. */

import { Type } from '@ryokan/api/schema/types.ts';
import { readTextIfPresent, recreateFile } from '../../../host/files.ts';
import { inspectJson } from '../../../host/records/json-record.ts';
import { managedPathState } from '../../../storage/hardware/san/outage.ts';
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
  /** The number of successful operations of the same kind, as first seen after the error. */
  readonly successes?: number;
}

/** Minimum time to show an error that was reported to the guest and did not pause the VM. */
const reportedErrorTtlMs = 10 * 60_000;

const savedSchema = Type.Array(
  Type.Object({ key: Type.String(), operation: Type.String(), reason: Type.String() }),
);
type SavedError = Pick<BlockError, 'operation' | 'reason' | 'noSpace'> & { readonly key: string };

/** An entry returned by `query-blockstats`. The counters exclude failed operations. */
export interface BlockCounters {
  readonly qdev?: string;
  readonly 'node-name'?: string;
  readonly stats: { readonly rd_operations: number; readonly wr_operations: number };
}

/** Records the most recent error event of each disk. */
export class BlockErrors {
  private readonly byKey = new Map<string, BlockError>();
  private saved = '[]';

  /** `file` keeps the errors that did not pause the VM across a restart of the daemon. */
  constructor(private readonly file: string) {
    try {
      this.saved = readTextIfPresent(file) ?? '[]';
    } catch {
      // The VM must be monitored even if the system disk fails.
    }
    for (const { key, ...error } of inspectJson<SavedError[]>(savedSchema, this.saved).value ?? [])
      this.byKey.set(key, { ...error, paused: false, time: Date.now() });
  }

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

  /**
   * Clears the old errors of disks that have worked since or are gone, and saves the rest. Time alone proves
   * nothing, because a guest stops using a disk that has failed.
   */
  reconcile(drives: readonly BlockCounters[]): void {
    for (const [key, error] of this.byKey) {
      if (error.paused) continue;
      const drive = drives.find(
        ({ 'node-name': node, qdev }) => node && (keyOfNode(node) ?? keyOfDevice(qdev)) === key,
      );
      const count = drive?.stats[error.operation === 'read' ? 'rd_operations' : 'wr_operations'];
      const successes = error.successes ?? count ?? 0;
      if (count !== successes && Date.now() - error.time > reportedErrorTtlMs) this.byKey.delete(key);
      else this.byKey.set(key, { ...error, successes });
    }
    this.save();
  }

  current(): ReadonlyMap<string, BlockError> {
    return this.byKey;
  }

  private save(): void {
    const text = JSON.stringify(
      [...this.byKey]
        .filter(([, { paused }]) => !paused)
        .map(([key, { operation, reason, noSpace }]) => ({ key, operation, reason, noSpace })),
    );
    try {
      if (text !== this.saved) recreateFile(this.file, text, 0o600);
      this.saved = text;
    } catch {
      // The errors remain in memory, and the next call tries again.
    }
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
      const paths = volid === undefined ? undefined : managedPathState(services, volid);
      const storage = volid === undefined || paths === 'lost' ? undefined : await storageOf(services, volid);
      return { key, operation, reason, noSpace, paused, volid, storage, paths };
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

/** Returns true if the VM was paused only by disks on a SAN, and each of them has a path again. */
export function canResumeAfterPathLoss(disks: readonly FailingDisk[]): boolean {
  const paused = disks.filter((disk) => disk.paused);
  return paused.length > 0 && paused.every(({ noSpace, paths }) => !noSpace && paths === 'connected');
}
