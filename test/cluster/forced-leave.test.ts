/**
 * The last node of a cluster leaves by force and recovers a guest from its replica.
 *
 * @module-tag safety
 */
import { join } from 'node:path';
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { afterAll, expect, test, vi } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { newLabFolder } from '../support/cluster/lab-folder.ts';
import { projectRoot } from '../support/node/node.ts';
import { sleep } from '../support/node/wait.ts';

const folder = newLabFolder();
const lab = (...words: string[]) =>
  run(join(projectRoot, 'ryokan'), ['lab', ...words, '--data', folder], { timeout: 300_000 });

afterAll(() => lab('down'));

test('a forced leave keeps the replica, and the printed command recovers the guest', async () => {
  await lab('up', '--nodes', '2');
  const [source, target] = new LabCluster(folder).nodes as [LabNode, LabNode];
  await source.cli(['qm', 'create', '100', '--memory', '32', '--scsi0', 'local:0.01,format=raw']);
  await source.cli(['pvesr', 'create-local-job', '100-0', target.name]);
  await vi.waitFor(
    async () => {
      const jobs = await target.cli(['pvesh', 'get', '/cluster/replication', '--output-format', 'json']);
      expect(jobs).toMatch(/"last_sync": ?[1-9]/);
    },
    { timeout: 60_000, interval: 1000 },
  );
  await source.cli(['ha-manager', 'add', 'vm:100', '--state', 'stopped']);
  // Gives the target time to start its guard.
  await sleep(5000);
  await lab('cut', source.name);
  await lab('kill', source.name);
  const output = await target.cli(['pvecm', 'leave', '--force', '1']);
  expect(output).toContain('local:100/vm-100-disk-0.raw');
  // Gives the replication scheduler time to see the new configuration.
  await sleep(7000);
  await target.cli((/'(pvecm recover-guests .*)'/.exec(output)?.[1] ?? '').split(' '));
  await target.cli(['qm', 'start', '100']);
  // If the VM were still on the guard's list, the guard would kill it within a second.
  await sleep(3000);
  expect(await target.cli(['qm', 'status', '100'])).toContain('running');
}, 300_000);
