/** Keeps the latest status of each storage. Each is measured on its own, so that a hung storage delays no other. */
import { Coalescer } from '../../../util/coalesce.ts';
import type { StorageManager, StorageSummary } from '../manager.ts';

export class StorageMeasurements {
  private readonly latest = new Map<string, StorageSummary>();
  private readonly queries = new Coalescer<void>();

  /** `onChange` receives the latest summaries of all storages, and the one that has just been measured, if any. */
  constructor(
    private readonly manager: Pick<StorageManager, 'configs' | 'summary'>,
    private readonly onChange: (all: readonly StorageSummary[], measured?: StorageSummary) => void,
  ) {}

  /** Resolves after a measurement of each storage that began after this call. */
  async refresh(): Promise<void> {
    const names = this.names();
    if (names.length === 0) this.publish();
    await Promise.all(names.map((name) => this.queries.run(name, () => this.measure(name))));
  }

  private names(): string[] {
    return this.manager.configs().map(({ storage }) => storage);
  }

  private async measure(name: string): Promise<void> {
    // The storage may have been removed in the meantime.
    const summary = await this.manager.summary(name).catch(() => undefined);
    if (summary) this.latest.set(name, summary);
    this.publish(summary);
  }

  private publish(measured?: StorageSummary): void {
    const names = this.names();
    for (const name of this.latest.keys()) if (!names.includes(name)) this.latest.delete(name);
    this.onChange(
      names.flatMap((name) => this.latest.get(name) ?? []),
      measured,
    );
  }
}
