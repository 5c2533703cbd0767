/** Puts the data folder of a lab node on an ext4 file system that can die while the node's kernel and network work on. */
import { cpSync, mkdirSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import type { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { run } from '@ryokan/server/host/process/exec.ts';

/** EXT4_IOC_SHUTDOWN with the flag that writes out all data first, so that no acknowledged write of a guest is lost. */
const shutDownScript = 'open(F, "<", $ARGV[0]) && ioctl(F, 0x8004587d, my $flag = pack("L", 0)) or die $!';

export class SystemDisk {
  readonly #image: string;
  #isMounted = false;
  #isDead = false;

  constructor(
    private readonly node: LabNode,
    private readonly machine: Machine,
  ) {
    this.#image = `${node.data}.img`;
  }

  /** Moves the data folder to the disk. The node must be off. */
  async install(): Promise<void> {
    mkdirSync(this.node.data, { recursive: true });
    await run('mkfs.ext4', ['-q', '-d', this.node.data, this.#image, '4G']);
    rmSync(this.node.data, { recursive: true });
    await this.#mount();
    rmdirSync(join(this.node.data, 'lost+found'));
  }

  /** From now on, every access to the data folder fails with EIO. */
  async kill(): Promise<void> {
    this.#isDead = true;
    await run('perl', ['-e', shutDownScript, this.node.data]);
  }

  /** Blocks every write to the data folder until `action` has ended. */
  async hangDuring(action: () => Promise<void>): Promise<void> {
    await run('fsfreeze', ['--freeze', this.node.data]);
    await action().finally(() => run('fsfreeze', ['--unfreeze', this.node.data]));
  }

  /** Switches the node off, and brings the disk back with its data. */
  async repair(): Promise<void> {
    if (this.#isDead) {
      await this.node.setCable('down').catch(() => undefined);
      await this.machine.cutPower();
      await this.#unmount();
      await this.#mount();
      this.#isDead = false;
    }
    await this.node.cutPower();
  }

  /** Switches the node off, and leaves only its logs in the data folder. */
  async remove(): Promise<void> {
    if (!this.#isMounted) return;
    await this.repair();
    const [logs, copy] = [join(this.node.data, 'log'), `${this.node.data}.logs`];
    mkdirSync(logs, { recursive: true });
    cpSync(logs, copy, { recursive: true });
    await this.#unmount();
    cpSync(copy, logs, { recursive: true });
  }

  async #mount(): Promise<void> {
    mkdirSync(this.node.data);
    await run('mount', ['-o', 'loop', this.#image, this.node.data]);
    this.#isMounted = true;
  }

  /** Removing the mount point also detaches the copies of the mount in the namespaces of the other machines. */
  async #unmount(): Promise<void> {
    await run('umount', ['--lazy', this.node.data]);
    this.#isMounted = false;
    rmdirSync(this.node.data);
  }
}
