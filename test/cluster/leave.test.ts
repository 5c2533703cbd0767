/**
 * Each of three nodes, including the etcd leader, leaves the cluster in turn. The other two must keep
 * working, and the node must be able to rejoin.
 *
 * In the short form, two nodes leave once. `./ryokan test exploration` sets RYOKAN_MEMBERSHIP=full.
 *
 * @module-tag safety
 */
import { join } from 'node:path';
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { newLabFolder } from '../support/cluster/lab-folder.ts';
import { projectRoot } from '../support/node/node.ts';
import { sleep } from '../support/node/wait.ts';

const folder = newLabFolder();
const lab = (...words: string[]) =>
  run(join(projectRoot, 'ryokan'), ['lab', ...words, '--data', folder], { timeout: 300_000 });
const waitOptions = { timeout: 60_000, interval: 250 };
/**
 * Maximum time for which writes may stall while the set of voters changes. Writes stall because the etcd
 * members restart one at a time.
 */
const maxPauseMs = 15_000;

let nodes: readonly LabNode[];

beforeAll(async () => {
  await lab('up');
  nodes = new LabCluster(folder).nodes;
});
afterAll(() => lab('down'));

const get = async <T>(node: LabNode, path: string) =>
  JSON.parse(await node.cli(['pvesh', 'get', path, '--output-format', 'json'])) as T;
const voters = async (node: LabNode) =>
  (await get<{ name: string; started: number }[]>(node, '/cluster/config/voters'))
    .flatMap(({ name, started }) => (started === 1 ? name : []))
    .sort();

/**
 * Writes to `node` repeatedly until `work` is done and a write has succeeded. Returns the longest interval
 * without a successful write, in ms.
 */
async function measureWritePause(node: LabNode, work: Promise<unknown>): Promise<number> {
  let isDone = false;
  const end = work.finally(() => {
    isDone = true;
  });
  let last = performance.now();
  let maxGapMs = 0;
  for (let count = 0, hasSucceeded = false; !isDone || !hasSucceeded; count++) {
    hasSucceeded = await node.cli(['pvesh', 'set', '/cluster/options', '--description', `${count}`]).then(
      () => true,
      () => false,
    );
    const now = performance.now();
    maxGapMs = Math.max(maxGapMs, now - last);
    if (hasSucceeded) last = now;
    if (maxGapMs > 60_000) break;
    await sleep(100);
  }
  await end;
  return maxGapMs;
}

const leavers = process.env.RYOKAN_MEMBERSHIP === 'full' ? [2, 1, 0, 2, 1, 0] : [2, 0];

test.each(leavers)('node %i leaves and rejoins while the others keep working', async (index) => {
  await vi.waitFor(async () => expect(await voters(nodes[0] as LabNode)).toHaveLength(3), waitOptions);
  const leaver = nodes[index] as LabNode;
  const [survivor, other] = nodes.filter((node) => node !== leaver) as [LabNode, LabNode];
  const pause = await measureWritePause(survivor, leaver.cli(['pvecm', 'leave']));
  process.stdout.write(`${leaver.name} left; changes waited ${Math.round(pause)} ms at most\n`);
  expect(pause).toBeLessThan(maxPauseMs);
  // A two-node cluster has a single voter, and both nodes accept writes.
  await vi.waitFor(async () => expect(await voters(other)).toHaveLength(1), waitOptions);
  await other.cli(['pvesh', 'set', '/cluster/options', '--description', `without ${leaver.name}`]);
  expect(await get(leaver, '/cluster/config/standing')).toMatchObject({ state: 'alone' });
  await leaver.join(survivor);
});
