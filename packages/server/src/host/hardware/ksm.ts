/** Applies the node option `ksm`. See Documentation/admin-guide/mm/ksm.rst in the kernel. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readTextIfPresent } from '../files.ts';
import type { MemoryInfo } from '../process/procfs.ts';

/** Below the default ballooning target of 80%, so that pages are merged before guests lose memory. */
const autoStartUsage = 0.75;
/** Pages per pass of 20 ms. With the kernel's default of 100, scanning 64 GiB takes an hour. */
const minPagesToScan = 1000;

export class KsmControl {
  private isManaged = false;

  constructor(private readonly folder = '/sys/kernel/mm/ksm') {}

  /** Without a mode, KSM is left to the host, which may run ksmtuned. Throws if the kernel lacks KSM. */
  apply(mode: string | undefined, { total, available }: Pick<MemoryInfo, 'total' | 'available'>): void {
    if (mode === undefined && !this.isManaged) return;
    this.isManaged = mode !== undefined;
    const scans = mode === 'on' || (mode === 'auto' && total - available >= total * autoStartUsage);
    if (scans === (this.read('run') === 1)) return;
    const hasAdvisor = readTextIfPresent(join(this.folder, 'advisor_mode'))?.includes('[scan-time]');
    if (scans && !hasAdvisor && this.read('pages_to_scan') < minPagesToScan)
      this.write('pages_to_scan', minPagesToScan);
    // The value 2 would also split the merged pages, which can exhaust the node's memory.
    this.write('run', scans ? 1 : 0);
  }

  private read(name: string): number {
    return Number(readFileSync(join(this.folder, name), 'utf8'));
  }

  private write(name: string, value: number): void {
    writeFileSync(join(this.folder, name), String(value));
  }
}
