/**
 * Tests that persistent reservations reject the writes that wait in the multipath queue of a node that was cut off. The
 * array is the kernel's iSCSI target with two portals. The tests build on each other.
 *
 * @module-tag safety
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { StorageNodes } from '../support/lab/fencing/storage-nodes.ts';
import { sleep, waitFor } from '../support/node/wait.ts';

const target = 'iqn.2003-01.org.example:disks';
const portals = ['10.99.0.101', '10.99.0.102'] as const;
const lab = new StorageNodes();
const { pve2, pve3 } = lab;
const array = lab.machine('array', portals[0]);
const volumeOf = (vmid: number) => `san:vm-${vmid}-disk-0`;
const deviceOf = (vmid: number) => `/dev/san/vm-${vmid}-disk-0`;
const lun = '/sys/kernel/config/target/core/fileio_0/disk';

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
printf 'defaults {\\n find_multipaths no\\n}\\noverrides {\\n no_path_retry queue\\n}\\n' > /etc/multipath.conf
iscsid > /dev/null 2>&1
multipathd > /dev/null 2>&1`;

const registeredNodes = async () =>
  (await array.sh(`cat ${lun}/pr/res_pr_registered_i_pts`)).match(/pve\d/g)?.sort().join(' ') ?? '';
const waitForKeys = (nodes: string) =>
  waitFor(async () => (await registeredNodes()) === nodes, {
    timeout: 120,
    every: 1000,
    what: `the keys '${nodes}'`,
  });
const setState = (pve2: string) =>
  lab.write('ha/manager_status', JSON.stringify({ node_status: { pve2, pve3: 'online' } }));
let storages: string;

beforeAll(async () => {
  await lab.startSwitch();
  await Promise.all([array.start().then(() => array.sh(arrayScript)), lab.startNodes(initiatorScript)]);
  storages = `iscsi: base\n\tportal ${portals[0]}\n\ttarget ${target}\n\tcontent none\n\tmanaged-multipath 1\n\n`;
  await lab.write('storage.cfg', storages);
  const [volume] = await Promise.all([pve2, pve3].map((node) => lab.call(node, 'volumes base')));
  for (const node of [pve2, pve3])
    await node.sh('until [ $(ls /sys/block/dm-0/slaves | wc -l) = 2 ]; do sleep 1; done');
  await pve2.sh(
    'vgcreate san /dev/mapper/3*; for id in 100 101; do lvcreate -an -Zn -L 8M -n vm-$id-disk-0 san; done',
  );
  storages += `lvm: san\n\tvgname san\n\tshared 1\n\tcontent images\n\tbase base:${volume}\n`;
  await lab.write('storage.cfg', storages);
  await lab.write('ha/resources.cfg', 'vm: 100\n\nvm: 101\n');
  await setState('online');
  for (const vmid of [100, 101]) await lab.startOn(pve2, vmid, volumeOf(vmid));
}, 900_000);

afterAll(() => lab.remove());

test('enables reservations only on an idle node, and with no key of another host', async () => {
  expect(await lab.call(pve2, 'method 100')).toBe('reset');
  await expect(lab.call(pve2, 'testArray san')).rejects.toThrow('do not use the storage');
  await pve3.sh('sg_turs /dev/sda || true; sg_persist --out --register --param-sark=0xabc /dev/sda');
  await expect(lab.call(pve3, 'testArray san')).rejects.toThrow('Another host');
  await pve3.sh('sg_persist --out --register --param-rk=0xabc /dev/sda');
  await lab.call(pve3, 'testArray san');
  expect(await registeredNodes()).toBe('pve2 pve2 pve3 pve3');
  for (const vmid of [100, 101]) await lab.waitForMethod(pve2, vmid, 'freeze');
});

test('delivers a queued write after an outage without a takeover', async () => {
  await pve2.setCable('down');
  const queued = pve2.write(deviceOf(100), 'first');
  await sleep(20_000);
  await pve2.setCable('up');
  expect(await queued).toBe('written');
  await lab.waitForMethod(pve2, 100, 'freeze');
});

test('rejects the queued write after a takeover, and registers again only when the old instance has exited', async () => {
  await pve2.setCable('down');
  const queued = pve2.write(deviceOf(100), 'old');
  await setState('unknown');
  await lab.startOn(pve3, 100, volumeOf(100));
  expect(await pve3.write(deviceOf(100), 'new')).toBe('written');
  await pve2.setCable('up');
  expect(await queued).toBe('rejected');
  // The node counts its keys every five seconds.
  await sleep(15_000);
  expect([await registeredNodes(), await pve2.write(deviceOf(100), 'old')]).toEqual([
    'pve3 pve3',
    'rejected',
  ]);
  await lab.call(pve2, 'kill 100');
  await waitForKeys('pve2 pve2 pve3 pve3');
  await setState('online');
  expect([await pve3.read(deviceOf(100)), await pve2.write(deviceOf(101), 'alive')]).toEqual([
    'new',
    'written',
  ]);
  await lab.waitForMethod(pve2, 101, 'freeze');
});

test('waits for a node that is online to close the volume, instead of locking it out', async () => {
  const started = lab.startOn(pve3, 101, volumeOf(101));
  expect(await Promise.race([started, sleep(10_000).then(() => 'waiting')])).toBe('waiting');
  expect(await pve2.write(deviceOf(101), 'last')).toBe('written');
  await lab.call(pve2, 'kill 101');
  await started;
  expect([await pve3.read(deviceOf(101)), await registeredNodes()]).toEqual(['last', 'pve2 pve2 pve3 pve3']);
});

test('releases the LUN and removes all keys when the option is turned off', async () => {
  await lab.write('storage.cfg', storages);
  await waitForKeys('');
  expect([await lab.call(pve3, 'method 100'), await pve3.write(deviceOf(100), 'free')]).toEqual([
    'reset',
    'written',
  ]);
});
