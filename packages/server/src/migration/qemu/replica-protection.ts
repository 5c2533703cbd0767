/**
 * Keeps the replica on the target node usable for a failover while a live migration writes to it. A backup job with
 * `sync: none` makes QEMU pass each block to the rollback log before it overwrites the block for the first time.
 */
import { join } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { endJob } from '../../guests/qemu/copy/block-jobs.ts';
import { imageNode, nodeSize, removeNodes } from '../../guests/qemu/qmp/block-graph.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import { RollbackLog } from '../../replication/target/rollback-log.ts';
import { NbdServer, type ServedDisk } from '../../storage/images/nbd/server.ts';
import type { IncrementRecord } from '../../transfer/increment/format.ts';
import type { IncomingMigration } from '../strategy.ts';
import { isWrittenReplica, type VmOffer } from './offer.ts';

export class ReplicaProtection {
  private log: RollbackLog | undefined;
  private server: NbdServer | undefined;
  /** The key is the name of the job, of its target node and of the export. */
  private readonly disks = new Map<string, ServedDisk>();
  private hasFailed = false;

  constructor(private readonly migration: Pick<IncomingMigration, 'services' | 'vmid' | 'task'>) {}

  /** Call this after QEMU has exported the disks. Returns false if the source has not asked for protection. */
  async begin(qmp: QmpClient, { volumes, replication }: VmOffer): Promise<boolean> {
    if (!replication?.keepsReplica) return false;
    const { services, vmid, task } = this.migration;
    const replicas = volumes.filter(isWrittenReplica);
    const volids = replicas.map(({ volid }) => withoutBase(volid));
    this.log = await RollbackLog.open(services, { job: replication.job, vmid, volids }, task);
    const path = join(services.paths.qemuRun, `${vmid}.overwritten`);
    this.server = await NbdServer.listen(path, this.disks);
    for (const [index, { key }] of replicas.entries()) {
      const name = `rollback-${key}`;
      const { name: device } = await imageNode(qmp, key);
      this.disks.set(name, this.servedDisk(this.log, index, await nodeSize(qmp, device)));
      const server = { type: 'unix', path };
      await qmp.execute('blockdev-add', { driver: 'nbd', 'node-name': name, export: name, server });
      // During an incoming migration, new nodes are inactive. In QEMU 7.2, only an export activates a single node.
      await qmp.execute('block-export-add', { type: 'nbd', id: name, 'node-name': name });
      await qmp.execute('blockdev-backup', {
        'job-id': name,
        device,
        target: name,
        sync: 'none',
        'auto-dismiss': false,
      });
    }
    return true;
  }

  /** Call this once the disks are complete, and before the takeover. */
  async end(qmp: QmpClient): Promise<void> {
    const endJobs = async () => {
      for (const name of this.disks.keys()) await endJob(qmp, name);
    };
    await Promise.all([this.log?.discard(), endJobs()]);
  }

  /** Call this after QEMU has stopped its NBD server. */
  removeNodes(qmp: QmpClient): Promise<void> {
    return removeNodes(qmp, [...this.disks.keys()]);
  }

  async close(): Promise<void> {
    this.server?.close();
    await this.log?.close();
  }

  private servedDisk(log: RollbackLog, disk: number, size: number): ServedDisk {
    // QEMU reduces the error to EIO.
    const add = (record: IncrementRecord) =>
      log.add(record).catch((error: unknown) => {
        if (!this.hasFailed) this.migration.task.warn(textOf(error));
        this.hasFailed = true;
        throw error;
      });
    return {
      size,
      read: () => Promise.reject(new Error('the rollback log is write-only')),
      extents: (_offset, length) => [{ length, zero: false }],
      write: (offset, data) => add({ disk, offset, length: data.length, data }),
      writeZeroes: (offset, length) => add({ disk, offset, length }),
    };
  }
}
