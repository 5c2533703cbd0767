/** The state that the operations of the storage manager share. */
import { messageOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { Logger } from '../../../host/log.ts';
import type { Coalescer } from '../../../util/coalesce.ts';
import type { SpaceWaitReporter } from '../../copy/waiting-for-space.ts';
import { FailedVerifications } from '../../datastore/failed-verifications.ts';
import { SetAsideRecords } from '../../deletion/set-aside-records.ts';
import { PendingRenames } from '../../images/pending-renames.ts';
import type { VolumeClaims } from '../../images/volume-claims.ts';
import type { TrashServices } from '../../trash/trash.ts';
import type { DriverCache } from '../activation/driver-cache.ts';
import type { FenceGate } from '../activation/fence-gate.ts';
import type { StatusQueries } from '../activation/status-queries.ts';
import { assertVolumeOutsideStateDir } from '../config/allowed-directories.ts';
import { contentOf } from '../config/storage-config.ts';
import type { ContentType, StorageConfig, StorageDriver, VolumeInfo } from '../driver.ts';
import type { IncomingFile, StorageManager } from '../manager.ts';
import { findStorageType, type StorageTypes } from '../registry.ts';
import type { SpaceReservations } from '../space-reservations.ts';

export interface StorageManagerOptions {
  readonly store: ConfigStore;
  /** Paths for the default storage config, which applies until storage.cfg exists. */
  readonly paths: { readonly root: string; readonly storage: string };
  /** Name of this node. */
  readonly node: string;
  readonly log: Logger;
  /** Writes a line to the log of the running task. */
  readonly logToTask?: ((line: AnyText) => void) | undefined;
  /**
   * Drops the records that this node keeps about volumes of `vmid` that no longer exist on the storage. Runs after a
   * volume is removed and before one is created. A rejection cancels the creation.
   */
  readonly forgetMissingVolumes?: (storage: string, vmid: number) => Promise<void>;
  /** Runs around each `adopt` of a task, and rejects to keep the file out. Quotas use this hook. */
  readonly admitFile?: (file: IncomingFile, adopt: () => Promise<string>) => Promise<string>;
  readonly reservations?: SpaceReservations;
  /** Reports that the trash has lost an entry early, in addition to the log of the running task. */
  readonly logEviction?: (line: AnyText) => void;
  readonly removeHeldSnapshot?: StorageManager['removeHeldSnapshot'];
  readonly fenceGate?: FenceGate;
  /** Without claims, volumes are never released. */
  readonly claims?: VolumeClaims;
  /** Overrides the registered storage types in tests. */
  readonly types?: StorageTypes;
}

export interface ManagerContext
  extends StorageManager,
    Pick<StorageManagerOptions, 'store' | 'paths' | 'node' | 'log'> {
  readonly options: StorageManagerOptions;
  readonly types: StorageTypes;
  readonly drivers: DriverCache;
  readonly statuses: StatusQueries;
  readonly waiting: SpaceWaitReporter;
  readonly listings: Coalescer<VolumeInfo[]>;
  readonly trash: TrashServices;
  readonly logEviction: (line: AnyText) => void;
}

export function allowedContent(manager: ManagerContext, config: StorageConfig): readonly ContentType[] {
  return contentOf(config, findStorageType(manager.types, config.type)?.defaultContent);
}

export async function resolveVolume(
  manager: ManagerContext,
  volid: string,
): Promise<{ storage: string; driver: StorageDriver; name: string }> {
  const { storage, name } = parseVolumeId(volid);
  const driver = await manager.driver(storage);
  if (manager.drivers.containsStateDir(storage))
    await assertVolumeOutsideStateDir(manager, driver.path(name));
  // A volume whose rename cannot be finished must stay removable. `beforeCreate` keeps its old name from being reused.
  await new PendingRenames(manager, manager.config(storage), driver)
    .finishVolume(name)
    .catch((error: unknown) => {
      manager.log.warn({ volid, problem: messageOf(error) }, 'an interrupted rename could not be finished');
    });
  return { storage, name, driver };
}

export function setAsideRecords(manager: ManagerContext, storage: string): SetAsideRecords {
  return new SetAsideRecords(manager.store, manager.node, manager.config(storage));
}

export function failedVerifications(manager: ManagerContext, storage: string): FailedVerifications {
  return new FailedVerifications(manager, manager.config(storage));
}
