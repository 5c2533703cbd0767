/**
 * Fails over a VM on an iSCSI LUN with and without persistent reservations, and lets it ride out a switch outage, in a
 * cluster with the methods and times that users get. The array is the kernel's iSCSI target with two portals, and
 * multipath queues writes without a time limit. The tests build on each other.
 *
 * @module-tag safety
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { KernelCluster, note } from '../support/lab/fencing/kernel-cluster.ts';
import { UserModeMachine } from '../support/lab/fencing/machine.ts';
import { RecordedGuest, readFrom } from '../support/lab/fencing/recorded-guest.ts';
import { sleep, waitFor } from '../support/node/wait.ts';

const target = 'iqn.2003-01.org.example:disks';
const portals = ['10.99.0.101', '10.99.0.102'] as const;
const lun = '/sys/kernel/config/target/core/fileio_0/disk';
const cluster = new KernelCluster();
const array = new UserModeMachine(cluster.optionsOf('array', portals[0]));
const vm = new RecordedGuest(cluster, 'vm', 100);
/** The node that runs the VM, and the other one that sees the LUN. */
let [owner, spare] = [cluster.pve2, cluster.pve3];

const arrayScript = `
mkdir -p /var/target/pr /etc/target/pr
modprobe -a configfs crc32c_generic target_core_file iscsi_target_mod
mount -t configfs none /sys/kernel/config
ip address add ${portals[1]}/24 dev vmbr0
group=/sys/kernel/config/target/iscsi/${target}/tpgt_1
mkdir -p ${lun} $group/lun/lun_1
echo fd_dev_name=/var/lib/ryokan/disk,fd_dev_size=${2 ** 30},fd_buffered_io=1 > ${lun}/control
echo 1 > ${lun}/wwn/vpd_unit_serial
echo 1 > ${lun}/enable
ln -s ${lun} $group/lun/lun_1/disk
mkdir ${portals.map((address) => `$group/np/${address}:3260`).join(' ')}
for node in pve2 pve3; do
  mkdir -p $group/acls/${target}.$node/lun_1
  ln -s $group/lun/lun_1 $group/acls/${target}.$node/lun_1/disk
done
echo 0 > $group/attrib/authentication
echo 1 > $group/enable`;

const initiatorScript = `
modprobe -a crc32c_generic sd_mod iscsi_tcp dm_multipath dm_service_time
echo InitiatorName=${target}.$(hostname) > /etc/iscsi/initiatorname.iscsi
iscsid > /dev/null 2>&1
multipathd > /dev/null 2>&1`;

const allKeys = 'pve2 pve2 pve3 pve3';
const registeredNodes = async () =>
  (await array.sh(`cat ${lun}/pr/res_pr_registered_i_pts`)).match(/pve\d/g)?.sort().join(' ') ?? '';
const waitForKeys = (nodes: string) =>
  waitFor(async () => (await registeredNodes()) === nodes, {
    timeout: 120,
    every: 1000,
    what: `the keys '${nodes}'`,
  });

/** Cuts the cable of the VM's node, and waits until the VM writes on the other. Returns the failed node. */
async function failOver(whileCutOff: () => Promise<void>) {
  const [failed, since, boots] = [owner, performance.now(), await vm.bootCount()];
  await failed.setCable('down');
  [owner, spare] = [spare, owner];
  await Promise.all([vm.waitForBoot(boots + 1, since), whileCutOff()]);
  return failed;
}

async function expectAllRecords(): Promise<void> {
  await vm.waitForNewRecords();
  expect(await vm.findViolations(readFrom(owner, '/dev/san/vm-100-disk-0'))).toEqual([]);
}

beforeAll(async () => {
  await cluster.startSwitch();
  await Promise.all([array.start().then(() => array.sh(arrayScript)), cluster.startNodes(initiatorScript)]);
  note(await owner.cli(`pvesm san setup san --portal ${portals[0]} --nodes pve2,pve3`));
  const [{ wwid = '' } = {}] = await cluster.json<{ wwid?: string }[]>('pvesh get /nodes/pve2/san/luns');
  await cluster.cli(`pvesh set /cluster/multipath/wwid/${wwid} --no-path-retry queue`);
  await vm.create(owner.name, 'san');
  await cluster.cli(`ha-manager add ${vm.sid}`);
  await vm.waitForNewRecords();
}, 900_000);

afterAll(async () => {
  await cluster.remove();
});

test('refuses the array test on a node that uses the storage, and while another host has a key', async () => {
  const testArray = (node: string) =>
    cluster.cli(`pvesh create /nodes/${node}/san/test-reservations --storage san`);
  await expect(cluster.cli('pvesm set san --persistent-reservations 1')).rejects.toThrow('test-reservations');
  await expect(testArray(owner.name)).rejects.toThrow('do not use the storage');
  await spare.cli('pvesm list san');
  await spare.sh('sg_turs /dev/sda || true; sg_persist --out --register --param-sark=0xabc /dev/sda');
  await expect(testArray(spare.name)).rejects.toThrow('another host');
  await spare.sh('sg_persist --out --register --param-rk=0xabc /dev/sda');
});

test('enables reservations after the array test, while the VM keeps writing', async () => {
  const boots = await vm.bootCount();
  expect(await spare.cli('pvesm san test-reservations san')).toContain('the array has passed');
  await waitForKeys(allKeys);
  await expectAllRecords();
  expect(await vm.bootCount()).toBe(boots);
});

test('starts the VM of a cut-off node elsewhere, and rejects its queued write when it returns', async () => {
  // The node announces its shorter deadline a few seconds after the VM's method has changed.
  const forecast = async () => (await cluster.waitForProtection(owner.name, [vm.vmid]))[0]?.seconds;
  await expect.poll(forecast, { timeout: 60_000, interval: 2000 }).toBeLessThanOrEqual(25);
  const boots = owner.boots;
  const failed = await failOver(async () => {});
  expect(await registeredNodes()).toBe(`${owner.name} ${owner.name}`);
  expect(await failed.queuedWrites('dm-*')).toBeGreaterThan(0);
  await failed.setCable('up');
  await waitForKeys(allKeys);
  note(`${failed.name} has registered again`);
  expect([await failed.queuedWrites('dm-*'), failed.boots]).toEqual([0, boots]);
  await expectAllRecords();
});

// This follows the timed failover, because HA waits for two minutes after an outage of the whole cluster.
test('continues the VM and delivers its queued write after a switch outage of 40 s', async () => {
  await cluster.waitForProtection(owner.name, [vm.vmid]);
  const boots = await vm.bootCount();
  await cluster.setSwitch('down');
  await sleep(40_000);
  expect(await vm.isFrozenOn(owner)).toBe(true);
  expect(await owner.queuedWrites('dm-*')).toBeGreaterThan(0);
  await cluster.setSwitch('up');
  note('the switch is back');
  await vm.waitForNewRecords();
  note('the VM writes again');
  await expectAllRecords();
  expect(await vm.bootCount()).toBe(boots);
});

test('relocates the VM without locking out its former node', async () => {
  await cluster.waitForProtection(owner.name, [vm.vmid]);
  const generation = () => array.sh(`cat ${lun}/pr/res_pr_generation`);
  const [before, boots, since] = [await generation(), await vm.bootCount(), performance.now()];
  await cluster.cli(`ha-manager relocate ${vm.sid} ${spare.name}`);
  [owner, spare] = [spare, owner];
  await vm.waitForBoot(boots + 1, since);
  await expectAllRecords();
  expect([await generation(), await registeredNodes()]).toEqual([before, allKeys]);
});

test('releases the LUN and removes all keys when the option is turned off', async () => {
  await cluster.cli('pvesm set san --delete persistent-reservations');
  await waitForKeys('');
  await expectAllRecords();
});

// The time that this prints includes the rest of the wait after the switch outage.
test('resets a cut-off node without reservations before its VM starts elsewhere', async () => {
  await cluster.waitForProtection(owner.name, [vm.vmid], 60);
  const boots = owner.boots;
  const failed = await failOver(async () => {
    await sleep(30_000);
    expect(await spare.queuedWrites('dm-*')).toBeGreaterThan(0);
  });
  await failed.setCable('up');
  await failed.startAfterReset(boots);
  await expectAllRecords();
});
