/**
 * Sends this node's metrics to all enabled metric servers every ten seconds. Nothing waits for a server, and
 * nothing is collected while there is none.
 */
import type { ConfigStore } from '../../config-store/store.ts';
import { every } from '../../host/every.ts';
import type { Logger } from '../../host/log.ts';
import { credentialFolder, credentialOf, isDisabled, metricServers, statusCfg } from './config.ts';
import { Delivery, type Failure } from './delivery.ts';
import { exporterOf } from './exporters.ts';
import type { Snapshot } from './snapshot.ts';

const intervalMs = 10_000;

export interface SenderParts {
  readonly store: ConfigStore;
  readonly log: Logger;
  readonly collect: () => Promise<Snapshot>;
}

export class MetricSender {
  /** By server ID. `config` identifies the options with which the delivery was created. */
  private readonly servers = new Map<string, { readonly config: string; readonly delivery: Delivery }>();
  private stops: readonly (() => void)[] = [];
  private isCollecting = false;

  constructor(private readonly parts: SenderParts) {}

  open(): void {
    const timer = every('the metric servers', intervalMs, () => void this.round());
    // A round starts right after a change, so that the user sees its result without waiting.
    const watches = [statusCfg, credentialFolder].map((path) =>
      this.parts.store.watch(path, () => void this.round()),
    );
    this.stops = [timer.stop, ...watches];
    // Until the first round, the health check would take a failing server for a removed one.
    void this.round();
  }

  close(): void {
    for (const stop of this.stops) stop();
    for (const { delivery } of this.servers.values()) delivery.close();
    this.servers.clear();
  }

  /** Returns the deliveries of the enabled servers by ID. */
  deliveries(): [string, Delivery][] {
    return [...this.servers].map(([id, { delivery }]) => [id, delivery]);
  }

  /** Resolves when all servers have responded or failed. Never rejects. */
  async round(): Promise<void> {
    try {
      this.reconcile();
      if (this.servers.size === 0 || this.isCollecting) return;
      this.isCollecting = true;
      const snapshot = await this.parts.collect().finally(() => {
        this.isCollecting = false;
      });
      await Promise.all(this.deliveries().map(([, delivery]) => delivery.deliver(snapshot)));
    } catch (error) {
      this.parts.log.warn({ err: error }, 'metrics could not be collected');
      for (const [, delivery] of this.deliveries()) delivery.recordFailure(error);
    }
  }

  /** A changed server loses its buffer, which holds data in the format of the old options. */
  private reconcile(): void {
    const { store } = this.parts;
    const wanted = new Map(
      metricServers(store)
        .filter((section) => !isDisabled(section))
        .map((section) => {
          const credential = credentialOf(store, section);
          return [
            section.id,
            { section, credential, config: JSON.stringify([section, credential]) },
          ] as const;
        }),
    );
    for (const [id, { config, delivery }] of this.servers) {
      if (wanted.get(id)?.config === config) continue;
      delivery.close();
      this.servers.delete(id);
    }
    for (const [id, { section, credential, config }] of wanted) {
      if (this.servers.has(id)) continue;
      const delivery = new Delivery(
        () => exporterOf(section, credential),
        (failure) => this.logChange(id, failure),
      );
      this.servers.set(id, { config, delivery });
    }
  }

  private logChange(server: string, failure: Failure | undefined): void {
    const { log } = this.parts;
    if (failure) log.warn({ server, reason: String(failure.reason) }, 'metrics cannot be sent to a server');
    else log.info({ server }, 'metrics reach a server again');
  }
}
