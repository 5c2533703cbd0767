/** Describes the copy of one disk. */
import type { MustWait } from '../../../host/process/pause-when-full.ts';
import type { VolumeFormat } from '../../../storage/core/driver.ts';
import type { Volume } from '../../../storage/core/manager.ts';

export interface FillOptions {
  /** Rate limit in bytes per second. */
  readonly rateLimit?: number | undefined;
  readonly signal: AbortSignal;
  readonly onProgress: (fraction: number) => void;
  /** Pauses the copy while the target storage is almost full. */
  readonly mustWait?: MustWait;
  /** True if a guest has the source open. Only valid when copying a snapshot. */
  readonly inUse?: boolean;
}

export interface NewVolume {
  readonly volid: string;
  /** Size in bytes, or 0 for a directory without a size limit. */
  readonly size: number;
}

/** Source, target and format of one disk copy. */
export interface CopyPlan {
  /** Config key, used in messages. */
  readonly key: string;
  readonly source: Volume;
  /** Snapshot to copy instead of the current state. */
  readonly snapshot?: string | undefined;
  /** Target storage. */
  readonly storage: string;
  /** Name of the target volume. By default, it gets the first free name. */
  readonly name?: string | undefined;
  readonly format: VolumeFormat;
  /** Size in bytes, or 0 for a directory without a size limit. */
  readonly size: number;
}
