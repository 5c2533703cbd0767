/** Counts the steps and the injected faults of a run. */

interface Count {
  succeeded: number;
  failed: number;
  milliseconds: number;
}

export class Statistics {
  readonly steps = new Map<string, Count>();
  /** Counts the steps that each kind of fault was injected into. */
  readonly faults = new Map<string, Count>();

  record(kind: string, hasSucceeded: boolean, fault: string | undefined, milliseconds: number): void {
    const add = (counts: Map<string, Count>, name: string) => {
      const count = counts.get(name) ?? { succeeded: 0, failed: 0, milliseconds: 0 };
      count[hasSucceeded ? 'succeeded' : 'failed']++;
      count.milliseconds += milliseconds;
      counts.set(name, count);
    };
    add(this.steps, kind);
    if (fault) add(this.faults, fault);
  }

  toString(): string {
    return [...table('step', this.steps), ...table('fault', this.faults)].join('\n');
  }
}

function table(title: string, counts: ReadonlyMap<string, Count>): string[] {
  const row = (name: string, ...cells: (string | number)[]) =>
    name.padEnd(20) + cells.map((cell) => String(cell).padStart(11)).join('');
  return [
    row(title, 'succeeded', 'failed', 'mean ms'),
    ...[...counts]
      .sort(([a], [b]) => a.localeCompare(b))
      .map(([name, { succeeded, failed, milliseconds }]) =>
        row(`  ${name}`, succeeded, failed, Math.round(milliseconds / (succeeded + failed))),
      ),
  ];
}
