/** Keeps the latest status of each storage. Each is measured on its own, so that a hung storage delays no other. */
import { isDeepStrictEqual } from 'node:util';
import { storageTypeInfo } from '@ryokan/api/schema/storage-types.ts';
import { Coalescer } from '../../../util/coalesce.ts';
import { contentOf, isOn, isShared } from '../config/storage-config.ts';
import type { StorageConfig } from '../driver.ts';
import type { StorageManager, StorageSummary } from '../manager.ts';

export class StorageMeasurements {
  private readonly latest = new Map<string, StorageSummary>();
  private readonly queries = new Coalescer<void>();

  /**
   * `onChange` receives a summary of every configured storage, and the one that has just been measured, if any. Only
   * the status and the space are cached, because clients choose from this list where to search for backups.
   */
  constructor(
    private readonly manager: Pick<StorageManager, 'configs' | 'summary'>,
    private readonly onChange: (all: readonly StorageSummary[], measured?: StorageSummary) => void,
  ) {}

  /** Resolves after a measurement of each storage that began after this call. */
  async refresh(): Promise<void> {
    await this.measureEach(this.manager.configs());
  }

  /** Publishes a changed configuration at once, and then measures the storages that it concerns. */
  async followConfig(): Promise<void> {
    const isMeasured = (config: StorageConfig) => isDeepStrictEqual(config, this.get(config.storage)?.config);
    await this.measureEach(this.manager.configs().filter((config) => !isMeasured(config)));
  }

  /** Returns undefined until the first measurement of the storage is complete. */
  get(storage: string): StorageSummary | undefined {
    return this.latest.get(storage);
  }

  private async measureEach(configs: readonly StorageConfig[]): Promise<void> {
    this.publish();
    await Promise.all(configs.map(({ storage }) => this.queries.run(storage, () => this.measure(storage))));
  }

  private async measure(name: string): Promise<void> {
    // The storage may have been removed in the meantime.
    const summary = await this.manager.summary(name).catch(() => undefined);
    if (summary) this.latest.set(name, summary);
    this.publish(summary);
  }

  private publish(measured?: StorageSummary): void {
    const configs = this.manager.configs();
    for (const name of this.latest.keys())
      if (!configs.some(({ storage }) => storage === name)) this.latest.delete(name);
    this.onChange(
      configs.map((config) => this.summaryOf(config)),
      measured,
    );
  }

  private summaryOf(config: StorageConfig): StorageSummary {
    const last = this.get(config.storage);
    if (last && isDeepStrictEqual(last.config, config)) return last;
    return {
      ...(last ?? { active: false, total: 0, used: 0, available: 0 }),
      config,
      content: contentOf(config, storageTypeInfo(config.type)?.defaultContent),
      enabled: !isOn(config.properties.disable),
      shared: isShared(config),
    };
  }
}
