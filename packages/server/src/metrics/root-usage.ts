/** Tracks the used space on the root file systems of running containers. */
import { statfs } from 'node:fs/promises';
import { mountedSpace } from '../host/mounted-space.ts';

export class RootUsage {
  private readonly usedBytes = new Map<number, number>();
  private isMeasuring = false;

  get(vmid: number): number {
    return this.usedBytes.get(vmid) ?? 0;
  }

  /** `pids` maps the VMIDs of all running containers to their init processes. */
  async refresh(pids: ReadonlyMap<number, number>): Promise<void> {
    if (this.isMeasuring) return;
    this.isMeasuring = true;
    for (const vmid of this.usedBytes.keys()) if (!pids.has(vmid)) this.usedBytes.delete(vmid);
    for (const [vmid, pid] of pids) {
      // `mountedSpace` is synchronous. Probe first, so that a hung file system blocks one thread, not the daemon.
      const responds = await statfs(`/proc/${pid}/root`).catch(() => undefined);
      this.usedBytes.set(vmid, (responds && mountedSpace(pid, '/')?.used) ?? 0);
    }
    this.isMeasuring = false;
  }
}
