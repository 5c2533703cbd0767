/**
 * Injects faults into a three-node cluster, one at a time, while clients update the same documents through
 * all nodes. After each fault, the nodes must converge within 5 s without violating any consistency
 * guarantee.
 *
 * The integration suite takes one minute, and `./ryokan test exploration` takes ten. Environment variables:
 * - RYOKAN_CLUSTER_SEED reproduces the random choices of an earlier run.
 * - RYOKAN_CLUSTER_SECONDS sets the duration.
 * - RYOKAN_CLUSTER_FAULTS is a regular expression that selects faults by name.
 *
 * @module-tag safety
 */
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LabCluster } from '@ryokan/admin/lab/lab-cluster.ts';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { configBackups } from '../../packages/server/src/config-store/backup-files.ts';
import { dataPaths } from '../../packages/server/src/host/paths.ts';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { Random } from '../stress/fuzz/random.ts';
import { newLabFolder } from '../support/cluster/lab-folder.ts';
import { projectRoot } from '../support/node/node.ts';
import { sleep } from '../support/node/wait.ts';
import { Clients } from './clients.ts';
import { type Fault, faultsFor, Victim } from './faults.ts';
import { formatViolations, violations } from './history.ts';

const seed = Number(process.env.RYOKAN_CLUSTER_SEED ?? Math.floor(Date.now() / 86_400_000));
const seconds = Number(process.env.RYOKAN_CLUSTER_SECONDS ?? 60);
const isLong = seconds > 120;
const faultFilter = new RegExp(process.env.RYOKAN_CLUSTER_FAULTS ?? '');
/** Maximum time for the nodes to converge after a fault ends. */
const convergenceTimeoutMs = 5000;

const folder = newLabFolder();
const lab = (word: string) =>
  run(join(projectRoot, 'ryokan'), ['lab', word, '--data', folder], { timeout: 180_000 });
const cluster = new LabCluster(folder);
const random = new Random(seed);
let clients: Clients;

beforeAll(async () => {
  await lab('up');
  const nodes = cluster.nodes.map(({ name, url }) => ({ name, url: url ?? '' }));
  clients = new Clients(nodes, random);
  await clients.logIn(cluster.password ?? '');
  await clients.converge(convergenceTimeoutMs);
});
afterAll(async () => {
  clients?.close();
  await lab('down');
});

async function round(fault: Fault, log: string[]): Promise<void> {
  const note = (text: string) => log.push(`${(performance.now() / 1000).toFixed(3)} s: ${text}`);
  clients.start();
  await sleep(500 + random.below(500));
  note(fault.name);
  await fault.inject();
  await sleep(fault.durationSeconds * 1000);
  await fault.heal();
  note('healed');
  const converged = clients.converge(convergenceTimeoutMs);
  // Avoid an unhandled rejection. The result is awaited after the clients have stopped.
  converged.catch(() => undefined);
  await clients.stop();
  note(`agreement after ${Math.round(await converged)} ms`);
  const [result, ...others] = await Promise.all(cluster.nodes.map(({ name }) => clients.readState(name)));
  if (!result) throw new Error('a node does not answer');
  for (const other of others) expect(other).toEqual(result);
  const found = violations(clients.history, result);
  if (found.length > 0) throw new Error(formatViolations(found, 0));
}

// A short run draws only some faults, and a signal that reaches no process would pass unnoticed.
test.each(['daemon', 'gateway', 'etcd'] as const)(
  'the faults find the %s process of each node',
  (program) => {
    for (const node of cluster.nodes) expect(new Victim(node, folder).processes(program)).not.toEqual([]);
  },
);

test(
  `the cluster stays consistent through ${seconds} s of faults (seed ${seed})`,
  async () => {
    const victims = cluster.nodes.map((node) => new Victim(node, folder));
    const log: string[] = [];
    let faults: Fault[] = [];
    for (const end = Date.now() + seconds * 1000; Date.now() < end;) {
      if (faults.length === 0)
        faults = faultsFor(victims, random, isLong ? 30 : 6).filter(({ name }) => faultFilter.test(name));
      const fault = faults.pop() as Fault;
      await round(fault, log).catch(async (error: unknown) => {
        await clients.stop();
        throw new Error(`${fault.name}: ${String(error)}\n${log.slice(-12).join('\n')}`, { cause: error });
      });
    }
    const done = clients.history.changes.filter(({ outcome }) => outcome === 'done');
    process.stdout.write(
      `${log.join('\n')}\n${done.length} of ${clients.history.changes.length} changes done\n`,
    );
    // Make sure that the test did not pass just because all calls failed.
    for (const { name } of cluster.nodes)
      expect(done.filter(({ node }) => node === name).length).toBeGreaterThan(seconds);
  },
  (seconds + 240) * 1000,
);

test('restoring a config backup on one node replaces the config on all nodes', async () => {
  const [first] = cluster.nodes;
  if (!first) throw new Error('no nodes');
  const victim = new Victim(first, folder);
  const before = await clients.readState(first.name);
  const [backup] = configBackups(dataPaths(first.data).configBackups);
  await victim.ryokan('down');
  // Copy the current database, because the daily backup predates the cluster.
  const file = join(folder, 'config-today.db');
  await copyFile(dataPaths(first.data).configDb, file);
  expect(backup).toMatchObject({ reason: 'daily' });
  await victim.up();
  await clients.converge(convergenceTimeoutMs);
  expect(await clients.readState(first.name)).not.toEqual(before);

  await victim.ryokan('down');
  await victim.ryokan('restore-config', file, '--cluster');
  await victim.up();
  for (const { name } of cluster.nodes)
    await vi.waitFor(async () => expect(await clients.readState(name)).toEqual(before), { timeout: 20_000 });
  await clients.converge(30_000);
});
