/**
 * Runs an HA guest on the pool of `./ryokan lab up --ceph`, with the firewall on. The guest writes checksummed
 * records while it is migrated and its node loses power, and no reported record may be lost.
 *
 * With RYOKAN_CEPH_PROOF=full, as in `./ryokan test exploration`, a disk is also replaced and all daemons are restarted.
 *
 * @module-tag safety
 */
import { chmodSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type CephHealth, healthObjection } from '../../packages/server/src/ceph/safety/health-gate.ts';
import { sendGuardRequest } from '../../packages/server/src/cluster/fencing/guard.ts';
import { dataPaths } from '../../packages/server/src/host/paths.ts';
import { CephLab, labDisks } from '../support/ceph/ceph-lab.ts';
import { waitFor } from '../support/node/wait.ts';
import {
  findRecordViolations,
  installRecordGuest,
  readReports,
  reportTo,
} from '../support/vm/record-guest.ts';

const isFull = process.env.RYOKAN_CEPH_PROOF === 'full';
const vmid = 1400;
const lab = new CephLab(3);
const shared = mkdtempSync(join(tmpdir(), 'ryokan-shared-'));
const reports = join(shared, 'reports');
const begin = performance.now();
const secondsSince = (start: number) => ((performance.now() - start) / 1000).toFixed(1);
const note = (text: string) => process.stdout.write(`${secondsSince(begin)} s: ${text}\n`);

async function waitForNewRecords(): Promise<void> {
  const before = (await readReports(reports)).length;
  await waitFor(async () => (await readReports(reports)).length > before + 2, {
    timeout: 120,
    what: 'new records',
  });
}

const bootCount = async () => new Set((await readReports(reports)).map(({ boot }) => boot)).size;

async function waitForGuard(name: string): Promise<void> {
  const isAlive = async () =>
    JSON.parse((await sendGuardRequest(dataPaths(lab.node(name).data), 'status')) ?? '{}').phase === 'alive';
  await waitFor(isAlive, { timeout: 60, every: 250, what: `${name} under its guard` });
}

/** Compares the records that the guest has reported so far with a copy of its disk. */
async function expectAllRecords(): Promise<void> {
  const reported = await readReports(reports);
  const copy = join(shared, 'copy.raw');
  rmSync(copy, { force: true });
  await lab.run('pve1', ['rbd', 'export', '--no-progress', `ceph-vm/vm-${vmid}-disk-0`, copy], {
    timeout: 120_000,
  });
  expect(await findRecordViolations(copy, reported)).toEqual([]);
  note(`all ${reported.length} records are on the disk`);
}

beforeAll(async () => {
  await lab.start('nothing', '--ceph');
  note('Ceph is set up');
  await lab.api.call('PUT', '/cluster/firewall/options', { enable: 1 });
  const image = join(shared, 'guest.raw');
  chmodSync(shared, 0o755);
  for (const file of [reports, image]) writeFileSync(file, '');
  chmodSync(reports, 0o666);
  chmodSync(image, 0o644);
  truncateSync(image, 64 * 2 ** 20);
  await installRecordGuest(image);
  const guest = { vmid, memory: 32, virtio0: `ceph-vm:0,import-from=${image}`, args: reportTo(reports) };
  await lab.api.run('POST', '/nodes/pve2/qemu', guest, 120);
  await lab.api.run('POST', `/nodes/pve2/qemu/${vmid}/status/start`, {}, 120);
  await waitForNewRecords();
}, 600_000);

afterAll(async () => {
  await lab.remove();
  rmSync(shared, { recursive: true });
});

test("opens Ceph's ports only to the nodes", async () => {
  const { stdout } = await lab.run('pve1', ['nft', 'list', 'ruleset']);
  expect(stdout).toMatch(
    /ip saddr [{ ]*10\.99\.0\.1(?:-|, 10\.99\.0\.2, )10\.99\.0\.3[ }]* tcp dport \{ 3300, 6789, 6800-7568 \} accept/,
  );
});

test('detects a switch that drops the jumbo frames of two nodes', async () => {
  const ip = (node: string, words: string) => lab.run(node, ['ip', ...words.split(' ')]);
  const probe = async () =>
    (await lab.api.get<{ result: string }>('/nodes/pve1/ceph/probe', { peer: 'pve2', address: '10.98.0.2' }))
      .result;
  await expect(probe()).rejects.toThrow('not attached');
  for (const index of [1, 2]) {
    await ip(`pve${index}`, `address add 10.98.0.${index}/24 dev eno1`);
    // A veth passes the large packets of segmentation offload regardless of its MTU.
    await ip(`pve${index}`, 'link set eno1 up gso_max_segs 1');
  }
  await lab.api.call('POST', '/nodes/pve2/firewall/rules', {
    type: 'in',
    action: 'ACCEPT',
    iface: 'eno1',
    enable: 1,
  });
  await waitFor(async () => (await probe()) === 'ok', { timeout: 60, what: 'a successful probe' });
  for (const node of ['pve1', 'pve2']) await ip(node, 'link set eno1 mtu 9000');
  expect(await probe()).toBe('large-packets-lost');
});

test('keeps every record during a live migration', async () => {
  await lab.api.run('POST', `/nodes/pve2/qemu/${vmid}/migrate`, { target: 'pve3', online: true }, 120);
  await waitForNewRecords();
  expect(await bootCount()).toBe(1);
  note('migrated');
});

test("restarts the guest elsewhere with every record after its node's power loss", async () => {
  await lab.api.call('POST', '/cluster/ha/resources', { sid: `vm:${vmid}` });
  for (const { name } of lab.cluster.nodes) await waitForGuard(name);
  const isManaged = async () =>
    (await lab.api.get<{ sid?: string; state?: string }[]>('/cluster/ha/status/current')).some(
      ({ sid, state }) => sid === `vm:${vmid}` && state === 'started',
    );
  await waitFor(isManaged, { timeout: 60, every: 250, what: 'the guest under HA' });
  const since = performance.now();
  await lab.node('pve3').cutPower();
  const writesAgain = async () => (await bootCount()) > 1;
  await waitFor(writesAgain, { timeout: 180, what: 'records from another node' });
  note(`failover: the guest writes again ${secondsSince(since)} s after the power loss`);
  await waitForNewRecords();
  await expectAllRecords();
  await lab.node('pve3').start();
  await lab.waitUntilClean(3);
  note('the node is back, and Ceph has recovered');
});

test.runIf(isFull)(
  'keeps every record while a disk is replaced',
  async () => {
    const [old] = await lab.cephJson<number[]>('osd', 'ls-tree', 'pve1');
    await lab.api.run('POST', `/nodes/pve1/ceph/osd/${old}/replace`, { dev: labDisks[1] }, 240);
    expect(await lab.cephJson('osd', 'ls')).not.toContain(old);
    await lab.waitUntilClean(3);
    await waitForNewRecords();
    await expectAllRecords();
  },
  600_000,
);

test.runIf(isFull)(
  'keeps every record while all daemons are restarted',
  async () => {
    const boots = await bootCount();
    const isHealthy = async () => healthObjection(await lab.cephJson<CephHealth>('health')) === undefined;
    for (const type of ['mon', 'mgr', 'osd']) {
      // Ceph's health lags behind the previous restart, and the node refuses a restart during a warning.
      await waitFor(isHealthy, { timeout: 120, every: 1000, what: 'a healthy Ceph' });
      await lab.api.run('POST', '/cluster/ceph/restart-bulk', { 'service-type': type }, 240);
      await waitForNewRecords();
      note(`restarted each ${type}`);
    }
    await expectAllRecords();
    expect(await bootCount()).toBe(boots);
  },
  1_200_000,
);
