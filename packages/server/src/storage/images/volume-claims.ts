/**
 * Records which tasks on this node use the volumes of which guest. A task prepares a volume some time before
 * a program opens it, and the claim keeps other processes from deactivating the volume in between. A claim is
 * a file named `VMID.PID.STARTTIME.SERIAL`, and is void once its process has exited.
 */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ensureDir, readDirOrEmpty } from '../../host/files.ts';
import { isAlive, processStat } from '../../host/process/procfs.ts';
import type { Locks } from '../../tasks/locks.ts';
import { guestLockName } from '../../tasks/locks.ts';

/** A release holds the lock while it runs storage commands, which can be slow. */
const lockTimeoutMs = 180_000;

export class VolumeClaims {
  /** The files of this process's claims, by task and VMID. */
  private readonly own = new Map<string, Map<number, string>>();
  private serial = 0;

  constructor(
    private readonly folder: string,
    private readonly locks: Pick<Locks, 'with' | 'holder'>,
    /** False for the daemon, whose claims would never end. Its hold on the guest lock counts as a claim. */
    private readonly runsTasks: boolean,
    /** Returns the UPID of the calling task, because a worker can run several. */
    private readonly task: () => string = () => '',
  ) {}

  /** Claims the volumes of a guest until `dropAll` is called. Waits for a release that is in progress. */
  async claim(vmid: number): Promise<void> {
    if (!this.runsTasks) return this.locked(vmid, async () => {});
    const claims = this.own.getOrInsert(this.task(), new Map());
    if (claims.has(vmid)) return;
    await ensureDir(this.folder);
    await this.locked(vmid, async () => {
      const file = claims.get(vmid) ?? this.newFile(vmid);
      await writeFile(file, '');
      claims.set(vmid, file);
    });
  }

  /** Drops the claims of the calling task and returns their VMIDs. */
  async dropAll(): Promise<number[]> {
    const claims = this.own.get(this.task()) ?? new Map<number, string>();
    this.own.delete(this.task());
    for (const file of claims.values()) await rm(file, { force: true });
    return [...claims.keys()];
  }

  /** Runs `release` unless a task or the daemon has claimed the volumes of the guest. */
  unlessClaimed(vmid: number, release: () => Promise<void>): Promise<void> {
    return this.locked(vmid, async () => {
      // A synchronous config update may have prepared a volume that it has not yet attached.
      const holders = ['qemu', 'lxc'].map((type) => this.locks.holder(guestLockName(type, vmid)));
      if (this.runsTasks && holders.includes('daemon')) return;
      for (const file of readDirOrEmpty(this.folder)) {
        const [claimed, pid = 0, startTime] = file.split('.').map(Number);
        if (claimed !== vmid) continue;
        if (isAlive(pid, startTime)) return;
        await rm(join(this.folder, file), { force: true });
      }
      await release();
    });
  }

  private locked(vmid: number, work: () => Promise<void>): Promise<void> {
    return this.locks.with(`volumes-${vmid}`, work, { timeout: lockTimeoutMs });
  }

  private newFile(vmid: number): string {
    const startTime = processStat(process.pid)?.startTime ?? 0;
    return join(this.folder, `${vmid}.${process.pid}.${startTime}.${++this.serial}`);
  }
}
