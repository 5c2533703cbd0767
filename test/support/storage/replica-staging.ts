/** Checks that a storage of any type can stage the changes to a replica. */
import { expect } from 'vitest';
import type { GuestServices } from '../../../packages/server/src/guests/core/guest-services.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { testTask } from '../../../packages/server/src/node/testing/services.ts';
import { mergeIncrement, writeReplica } from '../../../packages/server/src/replication/target/replica.ts';
import { RollbackLog } from '../../../packages/server/src/replication/target/rollback-log.ts';
import { imageOptions } from '../../../packages/server/src/storage/images/qemu-img.ts';

const mib = 1024 ** 2;

export async function checkReplicaStaging(services: GuestServices, id: string): Promise<void> {
  const { storage, paths } = services;
  const [job, vmid, task] = ['300-0', 300, testTask()];
  const volid = await storage.allocate(id, { vmid, format: 'raw', size: 40 * mib });
  await writeReplica(paths, job, { vmid, moments: ['a'], volumes: [volid] });
  const driver = await storage.driver(id);
  // The first log needs two segments. On thick storage, the second log is followed by the remains of the first.
  for (const lengthMib of [36, 2]) {
    const log = await RollbackLog.open(services, { job, vmid, volids: [volid] }, task);
    const data = Buffer.alloc(lengthMib * mib, lengthMib);
    await log.add({ disk: 0, offset: 0, length: data.length, data });
    await log.close();
    expect((await driver.list({ vmid })).length).toBeGreaterThan(1);
    expect((await storage.list(id, { vmid })).length).toBe(1);
    await mergeIncrement(services, job, task);
    expect((await driver.list({ vmid })).length).toBe(1);
  }
  const reads = ['-c', 'read -P 2 0 2M', '-c', 'read -P 36 2M 34M'];
  await run('qemu-io', ['-r', '--image-opts', ...reads, imageOptions(await storage.imageSource(volid))]);
  await storage.remove(volid, 'requested');
}
