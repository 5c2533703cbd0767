/** Copies the backup below the overlays of a running VM into the overlays, and then detaches it from them. */

import { finalize, waitForBlockJobs } from '../../guests/qemu/copy/block-jobs.ts';
import { flushNode, imageNode } from '../../guests/qemu/qmp/block-graph.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';

/** `rate` is the limit for all disks together, in bytes per second. */
export async function streamDisks(
  qmp: QmpClient,
  keys: readonly string[],
  rate: number | undefined,
  watch: Parameters<typeof waitForBlockJobs>[3],
): Promise<void> {
  const speed = rate === undefined ? {} : { speed: Math.ceil(rate / keys.length) };
  const jobs: { job: string; nodes: []; device: string }[] = [];
  for (const key of keys) {
    const job = `restore-${key}`;
    // Look the image up first, because the job inserts a filter above it.
    const { name: device } = await imageNode(qmp, key);
    const manual = { 'auto-finalize': false, 'auto-dismiss': false };
    await qmp.execute('block-stream', { 'job-id': job, device, ...manual, ...speed });
    jobs.push({ job, nodes: [], device });
  }
  await waitForBlockJobs(qmp, jobs, ['pending'], watch);
  for (const job of jobs) {
    // Finalizing removes the backing file from the image header. The tables that map the copied clusters must reach
    // the disk before that. Otherwise a crash would turn the restored data into zeros, and a resume could not repair it.
    await flushNode(qmp, job.device);
    await finalize(qmp, job);
    await flushNode(qmp, job.device);
  }
}
