/**
 * Fails over a VM and a container on Ceph, and lets them ride out a switch outage, in a cluster with the
 * methods and times that users get. The tests build on each other.
 *
 * @module-tag safety
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  KernelCluster,
  type KernelNode,
  note,
  switchAddress,
} from '../support/lab/fencing/kernel-cluster.ts';
import { RecordedGuest, readFrom } from '../support/lab/fencing/recorded-guest.ts';
import { sleep, waitFor } from '../support/node/wait.ts';
import { cephBootScript, storeCephResponses } from '../support/storage/ceph-boot-script.ts';
import { CephCluster } from '../support/storage/ceph-cluster.ts';

const cluster = new KernelCluster();
const { pve2, pve3 } = cluster;
const vm = new RecordedGuest(cluster, 'vm', 100);
const container = new RecordedGuest(cluster, 'ct', 101);
/** A container on pve2 that HA does not manage. */
const bystander = new RecordedGuest(cluster, 'ct', 102);
const guests = [vm, container, bystander];
const containerImage = 'vm-101-disk-0';
/** The node that runs the HA container, and the other one with krbd. */
let [owner, spare] = [pve2, pve3];
let ceph: CephCluster | undefined;

const rbd = async (...args: string[]) => (await ceph?.rbd('--pool', 'guests', ...args)) ?? '';
const setRouteToCeph = (node: KernelNode, state: 'up' | 'down') =>
  node.sh(`ip route ${state === 'up' ? 'delete' : 'add'} blackhole ${switchAddress}`);
const waitForExit = (guest: RecordedGuest, node: KernelNode) =>
  waitFor(async () => !(await guest.hasProcessOn(node)), {
    timeout: 120,
    every: 2000,
    what: `the exit of ${guest.sid} on ${node.name}`,
  });

async function expectAllRecords(): Promise<void> {
  await Promise.all(guests.map((guest) => guest.waitForNewRecords()));
  expect(await vm.findViolations((path) => rbd('export', '--no-progress', 'vm-100-disk-0', path))).toEqual(
    [],
  );
  expect(await container.findViolations(readFrom(owner, container.recordsFile))).toEqual([]);
  expect(await bystander.findViolations(readFrom(pve2, bystander.recordsFile))).toEqual([]);
  note('all records are on the disks');
}

beforeAll(async () => {
  await cluster.startSwitch();
  const network = { host: switchAddress, prefix: cluster.network.prefix };
  await Promise.all([
    CephCluster.start('guests', { standardPorts: true, network }).then((started) => {
      ceph = started;
      return storeCephResponses(started, cluster.shared);
    }),
    cluster.startNodes(cephBootScript(cluster.shared)),
  ]);
  const keyring = join(cluster.folder, 'keyring');
  await writeFile(keyring, ceph?.keyring ?? '');
  const access = `--pool guests --monhost ${switchAddress} --keyring ${keyring}`;
  // pve1 has no kernel client. It takes the VM over with librbd at native speed, which makes that failover time realistic.
  await cluster.cli(`pvesm add rbd vms ${access} --content images --nodes pve1,pve2`);
  await cluster.cli(`pvesm add rbd krbd ${access} --content rootdir --nodes pve2,pve3 --krbd 1`);
  await Promise.all([vm.create('pve1', 'vms'), container.create('pve2', 'krbd')]);
  await bystander.create('pve2', 'krbd');
  await cluster.cli('qm migrate 100 pve2');
  await cluster.cli('pvesh create /nodes/pve2/lxc/102/status/start');
  for (const guest of [vm, container]) {
    await cluster.cli(`ha-manager add ${guest.sid}`);
    await guest.waitForNewRecords();
  }
}, 900_000);

afterAll(async () => {
  await cluster.remove();
  await ceph?.stop();
});

test('starts the HA guests of a cut-off node elsewhere, and rejects only their queued writes when it returns', async () => {
  await cluster.waitForProtection('pve2', [vm.vmid, container.vmid]);
  const [since, boots] = [performance.now(), pve2.boots];
  await pve2.setCable('down');
  [owner, spare] = [spare, owner];
  await Promise.all([vm, container].map((guest) => guest.waitForBoot(2, since)));
  for (const device of ['rbd0', 'rbd1', 'rbd2']) expect(await pve2.queuedWrites(device)).toBeGreaterThan(0);
  // The killed guests cannot exit until Ceph has rejected their writes. The watchdog must not reset the node meanwhile.
  await setRouteToCeph(pve2, 'down');
  await pve2.setCable('up');
  await sleep(25_000);
  expect(await container.hasProcessOn(pve2)).toBe(true);
  await setRouteToCeph(pve2, 'up');
  for (const guest of [vm, container]) await waitForExit(guest, pve2);
  await expectAllRecords();
  expect([pve2.boots, await bystander.bootCount()]).toEqual([boots, 1]);
});

test('maps the disk of the VM again on the node that was fenced', async () => {
  await cluster.cli(`ha-manager migrate ${vm.sid} pve2`);
  const hasArrived = async () =>
    /^status: running/.test(await pve2.cli('qm status 100').catch(() => '')) &&
    !(await pve2.cli('qm config 100')).includes('lock:');
  await waitFor(hasArrived, { timeout: 180, every: 3000, what: 'the migration' });
  await expectAllRecords();
  expect(await pve2.sh('cat /sys/bus/rbd/devices/*/name')).toContain('vm-100-disk-0');
});

test('rejects the queued write of a container that has neither a watch nor a lock', async () => {
  await cluster.waitForProtection(owner.name, [container.vmid]);
  const failed = owner;
  await setRouteToCeph(failed, 'down');
  const isUnwatched = async () => (await rbd('status', containerImage)).includes('Watchers: none');
  await waitFor(isUnwatched, { timeout: 120, every: 2000, what: 'the end of the watch' });
  const [lock] = JSON.parse(await rbd('lock', 'ls', '--format', 'json', containerImage)) as Record<
    string,
    string
  >[];
  await rbd(
    'lock',
    'rm',
    '--rbd_blocklist_on_break_lock=false',
    containerImage,
    `${lock?.id}`,
    `${lock?.locker}`,
  );
  const [since, boots] = [performance.now(), await container.bootCount()];
  await failed.setCable('down');
  [owner, spare] = [spare, owner];
  await container.waitForBoot(boots + 1, since);
  expect(await failed.queuedWrites('rbd*')).toBeGreaterThan(0);
  await setRouteToCeph(failed, 'up');
  await failed.setCable('up');
  await waitForExit(container, failed);
  await expectAllRecords();
});

// This follows the failovers, because HA waits for two minutes after an outage of the whole cluster.
test('continues the guests after a switch outage that outlasts their watches', async () => {
  await cluster.waitForProtection('pve2', [vm.vmid]);
  await cluster.waitForProtection(owner.name, [container.vmid]);
  const bootCounts = () => Promise.all(guests.map((guest) => guest.bootCount()));
  const before = await bootCounts();
  await cluster.setSwitch('down');
  await sleep(40_000);
  expect(await owner.queuedWrites('rbd*')).toBeGreaterThan(0);
  expect(await container.isFrozenOn(owner)).toBe(true);
  await cluster.setSwitch('up');
  note('the switch is back');
  await expectAllRecords();
  expect(await bootCounts()).toEqual(before);
});

test('never blocklists the shared client of an earlier release, whose container relies on a reset', async () => {
  await spare.cli('pvesm list krbd');
  const device = await spare.sh(
    `rbd --conf /var/lib/ryokan/run/storage/krbd/ceph.conf map guests/${containerImage}`,
  );
  const boots = await container.bootCount();
  // In User-Mode Linux, a start can outlast the 60 s after which HA would try the other node.
  await cluster.cli(`ha-manager set ${container.sid} --max_relocate 0`);
  // HA fences the disk before it starts the container again.
  await owner.sh(`kill -KILL $(lxc-info -P /var/lib/ryokan/run/lxc -n 101 -pH)`);
  await container.waitForBoot(boots + 1, performance.now());
  await spare.sh(`dd if=${device} of=/dev/null bs=4096 count=1 iflag=direct`);
  await cluster.cli(`ha-manager relocate ${container.sid} ${spare.name}`);
  [owner, spare] = [spare, owner];
  await container.waitForBoot(boots + 2, performance.now());
  await cluster.waitForProtection(owner.name, [container.vmid], 60);
});
