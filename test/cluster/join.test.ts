/**
 * Cuts a node's power at various points while the node joins or is promoted to a voter. The cluster must keep
 * working. Once powered on again, the node must become a full member, even if the join command has to be
 * repeated.
 *
 * The short form cuts the power twice. `./ryokan test exploration` sets RYOKAN_MEMBERSHIP=full.
 *
 * @module-tag safety
 */
import { rmSync } from 'node:fs';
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
 * Delays in ms from the start of the join. A join takes about two seconds, and the promotion to voter follows
 * a few seconds later.
 */
const powerLossDelaysMs =
  process.env.RYOKAN_MEMBERSHIP === 'full' ? [50, 400, 800, 1200, 1800, 3000, 6000] : [800, 3000];

let first: LabNode;
let other: LabNode;
/** The guest of each installation of the node. The cluster keeps those of the earlier ones. */
const vmids: number[] = [];

beforeAll(async () => {
  await lab('up');
  [first, , other] = new LabCluster(folder).nodes as [LabNode, LabNode, LabNode];
});
afterAll(() => lab('down'));

const get = async <T>(node: LabNode, path: string) =>
  JSON.parse(await node.cli(['pvesh', 'get', path, '--output-format', 'json'])) as T;
const voters = async () =>
  (await get<{ name: string; started: number }[]>(first, '/cluster/config/voters'))
    .flatMap(({ name, started }) => (started === 1 ? name : []))
    .sort();
const isMember = async (node: LabNode) =>
  (await get<{ type: string }[]>(node, '/cluster/status')).some(({ type }) => type === 'cluster');

test.each(powerLossDelaysMs)('recovers from a power loss %i ms into the join', async (delayMs) => {
  await vi.waitFor(async () => expect(await voters()).toEqual(['pve1', 'pve2', 'pve3']), waitOptions);
  await other.cutPower();
  await first.cli(['pvecm', 'delnode', other.name]);
  rmSync(other.data, { recursive: true });
  await other.start();
  const vmid = 300 + vmids.length;
  vmids.push(vmid);
  await other.cli(['qm', 'create', String(vmid), '--memory', '32']);

  const joined = other.join(first).catch(() => undefined);
  await sleep(delayMs);
  await other.cutPower();
  await joined;
  await first.cli(['pvesh', 'set', '/cluster/options', '--description', `after ${delayMs}`]);
  await other.start();
  if (!(await isMember(other))) await other.join(first);
  await vi.waitFor(async () => expect(await voters()).toEqual(['pve1', 'pve2', 'pve3']), waitOptions);
  await vi.waitFor(
    async () =>
      expect(await get(other, '/cluster/options')).toMatchObject({
        description: expect.stringContaining(`after ${delayMs}`),
      }),
    waitOptions,
  );
  const guests = await get<{ vmid: number }[]>(first, '/nodes/pve3/qemu');
  expect(guests.map((guest) => guest.vmid).sort()).toEqual(vmids);
});
