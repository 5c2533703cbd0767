/**
 * Limits how long API requests wait for Ceph and network file systems, whose clients wait instead of failing.
 * Tasks and HA keep the longer timeouts, which outlast an election of the monitors.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { deadline } from '../../../util/deadline.ts';
import { contentOf, isShared, mountsItself } from '../config/storage-config.ts';
import type { StorageManager, StorageSummary } from '../manager.ts';
import { storageTypes } from '../registry.ts';
import { networkFileSystemOf } from './network-paths.ts';

const firstTimeout = deadline(4000, 'load');
/** Applies until the storage responds again, so that an outage does not slow down every list of storages. */
const repeatedTimeout = deadline(1000, 'load');

export class PageQueries {
  private readonly silent = new Set<string>();
  /** Storages whose pending query has already timed out. Waiting for it again would delay every list. */
  private readonly overdue = new Set<string>();
  private readonly pending = new Map<string, Promise<StorageSummary>>();

  constructor(private readonly manager: Pick<StorageManager, 'config' | 'summary'>) {}

  /** Reports the storage as offline if it does not respond in time. */
  async summary(storage: string): Promise<StorageSummary> {
    return this.isInCeph(storage) ? this.summaryOrOffline(storage) : this.manager.summary(storage);
  }

  /** Like `summary`, for a list of storages, in which a hung mount would hold back all others. */
  async summaryInList(storage: string): Promise<StorageSummary> {
    const config = this.manager.config(storage);
    const isOnNetwork = mountsItself(config) || (await networkFileSystemOf(config.properties.path ?? '/'));
    return isOnNetwork ? this.summaryOrOffline(storage) : this.summary(storage);
  }

  private async summaryOrOffline(storage: string): Promise<StorageSummary> {
    const config = this.manager.config(storage);
    const content = contentOf(config, storageTypes[config.type]?.defaultContent);
    const offline = { config, content, enabled: true, shared: isShared(config), active: false };
    const summary = this.overdue.has(storage) ? undefined : await this.summaryInTime(storage);
    return summary ?? { ...offline, total: 0, used: 0, available: 0 };
  }

  /** Waits for `work`, which may be slow on a large storage, but rejects early if the storage does not respond. */
  whileResponding<T>(storage: string, work: Promise<T>): Promise<T> {
    if (!this.isInCeph(storage)) return work;
    const assertResponds = async () => {
      const summary = await this.summaryInTime(storage);
      if (summary && (summary.active || !this.silent.has(storage))) return work;
      throw new RyokanError(
        'state',
        msg`[storage.cephSilent] storage '${storage}' is offline: the Ceph cluster does not respond`,
      );
    };
    return Promise.race([work, assertResponds()]);
  }

  private isInCeph(storage: string): boolean {
    return ['rbd', 'cephfs'].includes(this.manager.config(storage).type);
  }

  private summaryInTime(storage: string): Promise<StorageSummary | undefined> {
    return new Promise((resolve, reject) => {
      const onTimeout = () => {
        this.silent.add(storage);
        this.overdue.add(storage);
        resolve(undefined);
      };
      const timer = setTimeout(
        onTimeout,
        this.silent.has(storage) ? repeatedTimeout.ms() : firstTimeout.ms(),
      );
      this.sharedSummary(storage)
        .then(resolve, reject)
        .finally(() => clearTimeout(timer));
    });
  }

  /** Each query starts a program, which runs until its own timeout during an outage. */
  private sharedSummary(storage: string): Promise<StorageSummary> {
    const query =
      this.pending.get(storage) ??
      this.manager
        .summary(storage)
        .then((summary) => {
          if (summary.active) this.silent.delete(storage);
          return summary;
        })
        .finally(() => {
          this.pending.delete(storage);
          this.overdue.delete(storage);
        });
    this.pending.set(storage, query);
    return query;
  }
}
