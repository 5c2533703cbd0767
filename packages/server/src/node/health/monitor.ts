/** Runs the health checks in the background and caches their findings. */
import type { HealthCheck } from '../../host/health-check.ts';
import type { FindingEvent, HealthReader, ReportedFinding } from '../../host/health-reader.ts';

export class HealthMonitor implements HealthReader {
  private readonly results = new Map<string, ReportedFinding[]>();
  private timers: NodeJS.Timeout[] = [];

  constructor(
    private readonly checks: () => readonly HealthCheck[],
    private readonly node: string,
  ) {}

  open(): void {
    this.timers = this.checks().map((check) =>
      setInterval(() => void this.run(check).catch(() => {}), check.intervalMs ?? 60_000).unref(),
    );
  }

  close(): void {
    for (const timer of this.timers) clearInterval(timer);
  }

  findings(): ReportedFinding[] {
    return [...this.results.values()].flat();
  }

  localHistory: HealthReader['localHistory'] = async (): Promise<FindingEvent[]> => [];
  history: HealthReader['history'] = (filter) => this.localHistory(filter);

  private async run(check: HealthCheck): Promise<void> {
    const { node } = this;
    const since = Math.floor(Date.now() / 1000);
    const findings = await check.run();
    this.results.set(
      check.id,
      findings.map((found) => ({ ...found, id: `${node}:${found.id}`, check: check.id, node, since })),
    );
  }
}
