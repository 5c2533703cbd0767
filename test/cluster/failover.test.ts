/**
 * Fails the node that runs an HA guest. The guest must run on another node within 20 s, never run on two
 * nodes at once, and keep every record that it reported as written.
 *
 * A normal test run covers a power loss, and a partition just after that node has returned. `./ryokan test exploration`
 * runs 20 failovers across all kinds of faults. RYOKAN_FAILOVERS sets the number of failovers.
 *
 * @module-tag safety
 */
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { sendGuardRequest } from '../../packages/server/src/cluster/fencing/guard.ts';
import { dataPaths } from '../../packages/server/src/host/paths.ts';
import { cgroupMounts } from '../../packages/server/src/host/process/cgroup.ts';
import { controlGroupName } from '../../packages/server/src/host/process/cgroup-name.ts';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { newLabFolder } from '../support/cluster/lab-folder.ts';
import { projectRoot } from '../support/node/node.ts';
import { sleep, waitFor } from '../support/node/wait.ts';
import {
  findRecordViolations,
  installRecordGuest,
  readReports,
  reportTo,
} from '../support/vm/record-guest.ts';
import { canRun } from './can-run.ts';
import { Victim } from './faults.ts';

const count = Number(process.env.RYOKAN_FAILOVERS ?? 2);
const vmid = 1300;
/** Maximum time from the fault until the guest's process exists on another node. */
const failoverLimitSeconds = 20;

const folder = newLabFolder();
const shared = mkdtempSync(join(tmpdir(), 'ryokan-shared-'));
const reports = join(shared, 'reports');
const image = join(shared, 'images', String(vmid), `vm-${vmid}-disk-0.raw`);
const cluster = new LabCluster(folder);
const lab = (word: string) =>
  run(join(projectRoot, 'ryokan'), ['lab', word, '--data', folder], { timeout: 180_000 });
const begin = performance.now();
const log: string[] = [];
const note = (text: string) => log.push(`${((performance.now() - begin) / 1000).toFixed(1)} s: ${text}`);

/** Returns true if the guest's cgroup on the node contains a process that is not frozen. */
function runsOn(node: LabNode): boolean {
  const { v1, v2 } = cgroupMounts();
  const group = join(v1.cpu ?? v2?.path ?? '', controlGroupName(dataPaths(node.data), node.name));
  try {
    return readFileSync(join(group, String(vmid), 'cgroup.procs'), 'utf8')
      .split('\n')
      .some((pid) => pid !== '' && canRun(Number(pid)));
  } catch {
    return false;
  }
}
const hosts = () => cluster.nodes.filter(runsOn);

/** Poll continuously, to catch even a brief moment in which the guest runs on two nodes. */
let pollCount = 0;
const duplicateRuns: string[] = [];
const pollTimer = setInterval(() => {
  pollCount++;
  const found = hosts();
  if (found.length > 1) duplicateRuns.push(found.map(({ name }) => name).join(' and '));
}, 20);

/** Logs a node's HA status and the end of its daemon log, to help diagnose a failed test. */
async function logDiagnostics(node: LabNode): Promise<void> {
  note(await node.cli(['ha-manager', 'status', '--verbose']).catch(String));
  const daemon = await readFile(join(dataPaths(node.data).log, 'daemon.log'), 'utf8').catch(String);
  note(`${node.name}:\n${daemon.split('\n').slice(-40).join('\n')}`);
}

const recordCount = async () => (await readReports(reports)).length;
async function waitForNewRecords(): Promise<void> {
  const before = await recordCount();
  await waitFor(async () => (await recordCount()) > before + 2, { timeout: 30, what: 'new records' });
}

async function waitForGuard(node: LabNode): Promise<void> {
  const phase = async () =>
    JSON.parse((await sendGuardRequest(dataPaths(node.data), 'status')) ?? '{}').phase as string | undefined;
  await waitFor(async () => (await phase()) === 'alive', {
    timeout: 60,
    every: 250,
    what: `${node.name} under its guard`,
  });
}

beforeAll(async () => {
  await lab('up');
  const [first, second] = cluster.nodes as [LabNode, LabNode];
  chmodSync(shared, 0o755);
  writeFileSync(reports, '');
  chmodSync(reports, 0o666);
  await first.cli([
    'pvesm',
    'add',
    'dir',
    'shared',
    '--path',
    shared,
    '--shared',
    '1',
    '--content',
    'images',
  ]);
  const options = ['--memory', '32', '--virtio0', 'shared:1', '--args', reportTo(reports)];
  await second.cli(['qm', 'create', String(vmid), '--name', 'recorder', ...options]);
  await installRecordGuest(image);
  await first.cli(['ha-manager', 'add', `vm:${vmid}`]);
  await waitForNewRecords();
  for (const node of cluster.nodes) await waitForGuard(node);
});
afterAll(async () => {
  clearInterval(pollTimer);
  process.stdout.write(`${log.join('\n')}\n`);
  await lab('down');
  rmSync(shared, { recursive: true });
});

interface Failure {
  readonly name: string;
  inject(victim: Victim, others: readonly Victim[]): Promise<unknown>;
  heal(victim: Victim): Promise<unknown>;
}

/** Waits for the watchdog to reset the node, then powers the node on again. */
async function restartAfterReset({ node }: Victim): Promise<void> {
  await waitFor(async () => (await node.state()) === 'off', {
    timeout: 30,
    what: `the reset of ${node.name}`,
  });
  await node.start();
}

const failures: readonly Failure[] = [
  { name: 'loses its power', inject: ({ node }) => node.cutPower(), heal: ({ node }) => node.start() },
  {
    name: 'is cut off',
    inject: ({ node }) => node.setCable('down'),
    heal: ({ node }) => node.setCable('up'),
  },
  {
    name: 'stands still',
    inject: async (victim) => victim.send('SIGSTOP'),
    heal: restartAfterReset,
  },
  {
    name: 'is heard, but no longer hears',
    inject: (victim, others) => victim.dropTrafficFrom(others),
    heal: (victim) => victim.restoreTraffic(),
  },
  {
    name: 'hears, but is no longer heard',
    inject: (victim, others) => Promise.all(others.map((other) => other.dropTrafficFrom([victim]))),
    heal: async () => {},
  },
];

/** Faults that the guest must survive without being moved to another node. */
const disturbances: readonly Failure[] = [
  {
    name: 'has an etcd that stands still',
    inject: async (victim) => victim.send('SIGSTOP', 'etcd'),
    heal: async (victim) => victim.send('SIGCONT', 'etcd'),
  },
  {
    name: 'loses its daemon',
    inject: async (victim) => victim.send('SIGKILL', 'daemon'),
    heal: (victim) => victim.up(),
  },
  {
    name: 'has a full disk under its etcd',
    inject: (victim) => victim.fillDisk(),
    heal: (victim) => victim.freeDiskSpace(),
  },
];

const victims = () => cluster.nodes.map((node) => new Victim(node, folder));

async function fail({ name, inject, heal }: Failure): Promise<number> {
  const [from] = hosts();
  if (!from) throw new Error('the guest runs nowhere');
  const victim = victims().find((candidate) => candidate.name === from.name) as Victim;
  const others = victims().filter((candidate) => candidate.name !== from.name);
  const since = performance.now();
  note(`${from.name} ${name}`);
  await inject(victim, others);
  const isElsewhere = () => hosts().some((node) => node !== from);
  const what = `the guest of ${from.name} elsewhere`;
  await waitFor(isElsewhere, { timeout: 60, every: 20, what }).catch(async (error: unknown) => {
    for (const node of cluster.nodes.filter((candidate) => candidate !== from)) await logDiagnostics(node);
    throw error;
  });
  const seconds = (performance.now() - since) / 1000;
  note(`the guest runs on ${hosts()[0]?.name} after ${seconds.toFixed(1)} s`);
  await waitForNewRecords();
  await heal(victim);
  for (const other of others) await other.restoreTraffic().catch(() => {});
  // The next fault follows at once, and must not be mistaken for an outage of the cluster.
  await waitForGuard(from);
  note('healed');
  return seconds;
}

async function disturb({ name, inject, heal }: Failure): Promise<void> {
  const [at] = hosts();
  const victim = victims().find((candidate) => candidate.name === at?.name) as Victim;
  note(`${victim.name} ${name}`);
  await inject(victim, []);
  await sleep(12_000);
  await heal(victim);
  await waitForNewRecords();
  expect(hosts()).toEqual([at]);
  await waitForGuard(victim.node);
}

test(
  `completes ${count} failovers within ${failoverLimitSeconds} s each, without duplicate guests or lost records`,
  async () => {
    const times: number[] = [];
    const problems: string[] = [];
    for (let round = 0; round < count; round++) {
      const failure = failures[round % failures.length] as Failure;
      times.push(
        await fail(failure).catch((error: unknown) => {
          throw new Error(`${failure.name}: ${String(error)}\n${log.slice(-12).join('\n')}`, {
            cause: error,
          });
        }),
      );
      const disturbance = disturbances[round / failures.length - 1];
      if (disturbance) await disturb(disturbance);
    }
    note(`slowest: ${Math.max(...times).toFixed(1)} s; ${pollCount} looks, ${await recordCount()} records`);
    problems.push(...(await findRecordViolations(image, await readReports(reports))));
    expect(problems).toEqual([]);
    expect(duplicateRuns).toEqual([]);
    expect(Math.max(...times)).toBeLessThan(failoverLimitSeconds);
  },
  count * 90_000 + 60_000,
);
