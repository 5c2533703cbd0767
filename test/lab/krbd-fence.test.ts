/**
 * Tests that Ceph rejects the writes that wait in the kernel client of a node that was cut off. The tests build on each other.
 *
 * @module-tag safety
 */
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { StorageNodes, switchAddress } from '../support/lab/fencing/storage-nodes.ts';
import { projectRoot } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';
import { CephCluster } from '../support/storage/ceph-cluster.ts';

const lab = new StorageNodes();
const { pve2, pve3 } = lab;
let ceph: CephCluster | undefined;

const rbd = async (...args: string[]) => (await ceph?.rbd('--pool', 'guests', ...args)) ?? '';
const imageOf = (vmid: number) => `vm-${vmid}-disk-0`;
const volumeOf = (vmid: number) => `ceph:${imageOf(vmid)}`;
const deviceOf = (vmid: number) => `/dev/rbd-pve/*/guests/${imageOf(vmid)}`;

beforeAll(async () => {
  await lab.startSwitch();
  const network = { host: switchAddress, prefix: lab.network.prefix };
  [ceph] = await Promise.all([
    CephCluster.start('guests', { standardPorts: true, network }),
    lab.startNodes('modprobe -a rbd cbc'),
  ]);
  await lab.write('priv/ceph/ceph.keyring', ceph.keyring);
  await lab.write('storage.cfg', `rbd: ceph\n\tpool guests\n\tmonhost ${switchAddress}\n\tkrbd 1\n`);
  for (const vmid of [100, 101, 102]) await rbd('create', '--size', '32M', imageOf(vmid));
  for (const vmid of [100, 101]) await lab.startOn(pve2, vmid, volumeOf(vmid));
}, 900_000);

afterAll(async () => {
  await lab.remove();
  await ceph?.stop();
});

test('rejects the queued write of a guest that was taken over, and delivers that of another guest', async () => {
  expect(await lab.call(pve2, 'method 100')).toBe('freeze');
  expect(await pve2.write(deviceOf(100), 'first')).toBe('written');
  await pve2.setCable('down');
  const queued = [100, 101].map((vmid) => pve2.write(deviceOf(vmid), 'old'));
  await lab.startOn(pve3, 100, volumeOf(100));
  expect(await pve3.write(deviceOf(100), 'new')).toBe('written');
  await pve2.setCable('up');
  expect(await Promise.all(queued)).toEqual(['rejected', 'written']);
  expect([await pve3.read(deviceOf(100)), await pve2.read(deviceOf(101))]).toEqual(['new', 'old']);
});

test('replaces the dead mapping when the guest returns, and rejects a mount without a watch or lock', async () => {
  await lab.call(pve2, 'kill 100');
  await pve3.sh(`mke2fs -q -F -t ext4 ${deviceOf(100)}; mkdir /guest; mount ${deviceOf(100)} /guest`);
  await pve3.sh('echo first > /guest/file; sync');
  await rbd('snap', 'create', `${imageOf(100)}@takes-the-lock`);
  await pve3.setCable('down');
  const queued = pve3.sh(
    'echo old | dd of=/guest/file conv=notrunc,fsync 2> /dev/null || echo rejected',
    280,
  );
  const isUnwatched = async () => (await rbd('status', imageOf(100))).includes('Watchers: none');
  await waitFor(isUnwatched, { timeout: 120, every: 3000, what: 'the end of the watch' });
  expect(await rbd('lock', 'ls', imageOf(100))).toBe('');
  await lab.startOn(pve2, 100, volumeOf(100));
  await pve2.sh(`mkdir /guest; mount ${deviceOf(100)} /guest; echo new > /guest/file; umount /guest`);
  await pve3.setCable('up');
  expect(await queued).toBe('rejected');
  await lab.call(pve3, 'kill 100');
  await pve3.sh('umount /guest');
  await lab.call(pve3, 'release 100');
  expect(await pve3.sh('ls /sys/bus/rbd/devices')).toBe('');
  expect(await pve2.sh(`debugfs -R 'cat file' ${deviceOf(100)} 2> /dev/null`)).toBe('new');
});

test('never blocklists the shared client of an earlier release, whose guest keeps the method reset', async () => {
  const access = '--conf /var/lib/ryokan/run/storage/ceph/ceph.conf';
  const device = await pve2.sh(`rbd ${access} map guests/${imageOf(102)}`);
  await lab.startOn(pve2, 102, volumeOf(102));
  expect(await lab.call(pve2, 'method 102')).toBe('reset');
  await lab.call(pve2, 'kill 102');
  await lab.startOn(pve3, 102, volumeOf(102));
  expect(await pve2.write(device, 'alive')).toBe('written');
});

test('keeps the node up while a killed guest waits for its rejected write for longer than the watchdog time', async () => {
  const [guard, group] = [join(projectRoot, 'dist/ryokan-guard'), '/sys/fs/cgroup/102'];
  const client =
    'socket(S, 1, 1, 0); connect(S, pack("S Z*", 1, "/guard")) or die; syswrite(S, "@ARGV\\n"); print <S>';
  const report = (line: string) =>
    `echo ${line.replace('NOW', '$(cut -d. -f1 /proc/uptime)000000000')} > /heartbeat`;
  const until = (condition: string) => `until ${condition}; do sleep 1; done`;
  const untilPhase = (phase: string) => until(`perl -e '${client}' status | grep -q ${phase}`);
  const write = `dd if=/dev/zero of=$(echo ${deviceOf(102)}) bs=4096 count=1 oflag=direct`;
  // The test plays the heartbeat process, as in late-writes.test.ts. /dev/watchdog1 is softdog.
  await pve3.sh(`mkfifo /heartbeat; mkdir ${group}
    ${guard} serve /guard /dev/watchdog1 600000 10 /sys/fs/cgroup -- sh -c 'cat 3<&0 <> /heartbeat' &> /guard.log &
    ${until(`perl -e '${client}' 'guests 102*'`)}
    ${report('sent NOW')}
    ${untilPhase('alive')}
    ${guard} enter /guard 102 ${group} -- sh -c '${until('[ -e /write ]')}; exec ${write}' &>> /guard.log &`);
  await pve3.setCable('down');
  await pve3.sh(`touch /write
    ${until('ps -C dd -o state= | grep -q D')}
    ${report('limit NOW 1')}
    ${untilPhase('frozen')}`);
  await lab.startOn(pve2, 102, volumeOf(102));
  await pve3.sh(`for second in $(seq 20); do ${report('release 1 102')}; sleep 1; done`);
  expect(await pve3.sh(`cat ${group}/cgroup.events`)).toContain('populated 1');
  await pve3.setCable('up');
  await pve3.sh(until(`grep -q 'populated 0' ${group}/cgroup.events`));
  expect(pve3.boots).toBe(1);
});
