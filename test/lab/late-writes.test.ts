/**
 * Tests that the guard holds back the NFS writes that a frozen guest has left in its node's kernel. The node and the NAS
 * are emulated machines, because User-Mode Linux has no nftables for IP. The test plays the heartbeat process.
 *
 * @module-tag safety
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildGuardMachine } from '../support/images/guard-machine.ts';
import { tinyGuestCommandLine } from '../support/images/tiny-guest.ts';
import { sleep } from '../support/node/wait.ts';
import { type RawQemu, startRawQemu } from '../support/vm/raw-qemu.ts';
import { inGuest } from '../support/vm/serial-shell.ts';

const nasAddress = '192.0.2.1';
const nodeAddress = '192.0.2.2';
/** Longer than on a real node, because nft must start within this time on an emulated CPU. */
const watchdogSeconds = 15;
/** The earliest takeover after the deadline of a real node. */
const takeoverMs = 7000;

interface Machine {
  readonly qemu: RawQemu;
  /** Runs shell commands, which must succeed, and returns the output of the last one. */
  sh(...commands: string[]): Promise<string>;
}

let folder: string;
let image: { kernel: string; initrd: string };
let nas: Machine;
let node: Machine;
const started: RawQemu[] = [];

const eventually = (check: () => Promise<unknown>) => vi.waitFor(check, { timeout: 90_000, interval: 500 });

async function boot(
  { kernel, initrd }: { kernel: string; initrd: string },
  address: string,
): Promise<Machine> {
  const directory = await mkdtemp(join(folder, 'vm-'));
  const server = address === nasAddress ? 'on' : 'off';
  const args = [
    ...['-smp', '1', '-kernel', kernel, '-initrd', initrd, '-append', `${tinyGuestCommandLine} loglevel=3`],
    ...['-netdev', `stream,id=cable,server=${server},addr.type=unix,addr.path=${folder}/cable`],
    ...['-device', `virtio-net-pci,id=nic,netdev=cable,mac=02:00:00:00:00:0${address.at(-1)}`],
  ];
  const qemu = await startRawQemu({ directory, args, memory: 256, serialInput: true });
  started.push(qemu);
  async function sh(...commands: string[]): Promise<string> {
    let output = '';
    for (const command of commands) {
      output = await inGuest(join(directory, 'serial'), `${command} || echo FAILED`, 180);
      expect(output, command).not.toContain('FAILED');
    }
    return output;
  }
  return { qemu, sh };
}

async function configure({ qemu, sh }: Machine, address: string): Promise<void> {
  await qemu.waitForSerial(/ready boot=[\s\S]*# /, 180);
  await sh('sh -e /modules/load', `ip address add ${address}/24 dev eth0`, 'mkdir /nas');
}

/** Fills the kernel's export caches directly, in place of rpc.mountd. */
function startNfsServer(): Promise<string> {
  const expiry = 2 ** 31 - 1;
  const fsidAndNoSubtreeCheck = 0x2400;
  return nas.sh(
    // A delegation would delay the writes on the NAS itself, which stand in for the guest's new instance.
    'sysctl -w fs.leases-enable=0',
    'mount -t tmpfs nas /nas && mount -t nfsd nfsd /proc/fs/nfsd && cd /proc/fs/nfsd',
    'mkdir -p /var/lib/nfs/v4recovery && echo 10 > nfsv4gracetime',
    'echo "-3 +4" > versions && echo tcp 2049 > portlist && echo 2 > threads',
    `echo nfsd ${nodeAddress} ${expiry} node > /proc/net/rpc/auth.unix.ip/channel`,
    `echo node /nas ${expiry} ${fsidAndNoSubtreeCheck} 0 0 0 > /proc/net/rpc/nfsd.export/channel`,
    `echo node 1 '\\x00000000' ${expiry} /nas > /proc/net/rpc/nfsd.fh/channel`,
  );
}

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-late-');
  image = await buildGuardMachine(testCacheDir(), folder);
  nas = await boot(image, nasAddress);
  node = await boot(image, nodeAddress);
  await Promise.all([configure(nas, nasAddress), configure(node, nodeAddress)]);
  await startNfsServer();
  await startGuard();
}, 600_000);

async function startGuard(): Promise<void> {
  await node.sh(
    `mount -t nfs4 -o vers=4.2,hard,addr=${nasAddress},clientaddr=${nodeAddress} ${nasAddress}:/ /nas`,
    // An interval of 0 would wake the flusher as soon as the first file is dirty.
    'sysctl -w vm.dirty_writeback_centisecs=360000 vm.dirty_expire_centisecs=360000',
    'mount -t cgroup2 none /sys/fs/cgroup && mkfifo /heartbeat',
    // The guard would restart a heartbeat process that closes its input, so descriptor 3 keeps it open.
    `(ryokan-guard serve /guard /dev/watchdog 600000 ${watchdogSeconds} /sys/fs/cgroup -- sh -c 'cat 3<&0 <> /heartbeat' &)`,
  );
  // A new server opens no files during its grace period.
  await node.sh('(echo ready > /nas/ready && sync && touch /ready &)');
  await vi.waitFor(() => node.sh('ls /ready'), { timeout: 240_000, interval: 1000 });
}

afterAll(async () => {
  for (const qemu of started) await qemu.kill();
  await rm(folder, { recursive: true });
});

const queryGuard = (request: string) => node.sh(`query-guard '${request}'`);
const waitForPhase = (phase: string) =>
  eventually(async () => expect(await queryGuard('status')).toContain(`"${phase}"`));
/** Replaces NOW with the node's monotonic clock in nanoseconds. */
const report = (line: string) =>
  node.sh(`echo ${line.replace('NOW', '$(cut -d. -f1 /proc/uptime)000000000')} > /heartbeat`);
const waitForPages = (counter: string, count: number) =>
  eventually(async () =>
    expect(await node.sh(`grep -w ${counter} /proc/vmstat`)).toBe(`${counter} ${count}`),
  );
const readDisks = (vmid: number) => nas.sh(`echo $(cat /nas/${vmid}-socket /nas/${vmid}-cache)`);

/**
 * Cuts the cable and lets a guest write "old" to two files. One write reaches the socket, and the other stays in the
 * page cache until the cable is back. Meanwhile the guard freezes the guest, and both files on the NAS become "new".
 */
async function runOutage(vmid: number, method: 'freeze' | 'hold'): Promise<void> {
  const [group, files] = [`/sys/fs/cgroup/${vmid}`, [`/nas/${vmid}-socket`, `/nas/${vmid}-cache`]];
  await eventually(() => queryGuard(`guests ${vmid}${method === 'hold' ? '~' : '*'}`));
  await report('sent NOW');
  await waitForPhase('alive');
  // Closing a file would flush it, so the guest keeps both open. It writes when /write appears, and syncs the first.
  const writer = (then: string, file: string | undefined) =>
    `(until [ -e /write ]; do sleep 1; done; echo old; ${then}) | dd bs=4 conv=fsync status=none of=${file}`;
  const guest = `${writer('true', files[0])} & ${writer('sleep 900', files[1])}`;
  await node.sh(
    `mkdir ${group} && rm -f /write`,
    `(ryokan-guard enter /guard ${vmid} ${group} -- sh -c '${guest}' &)`,
  );
  await eventually(async () =>
    expect(await node.sh(`ls -l /proc/*/fd 2>&1 | grep -c /nas/${vmid}`)).toBe('2'),
  );
  await nas.qemu.command('set_link', { name: 'nic', up: false });
  await node.sh('touch /write');
  await waitForPages('nr_writeback', 1);
  await waitForPages('nr_dirty', 1);
  await report('limit NOW 1');
  await waitForPhase('frozen');
  if (method === 'hold') await eventually(() => node.sh('nft list table inet ryokan-hold'));
  await sleep(takeoverMs);
  expect(await readDisks(vmid)).toBe('');
  await nas.sh(`echo new | tee ${files.join(' ')}`);
  await nas.qemu.command('set_link', { name: 'nic', up: true });
  await eventually(() => node.sh(`ping -c 1 -W 1 ${nasAddress}`));
  await node.sh('(sync &)');
}

test('without the hold, the writes of a frozen guest overwrite those of its new instance', async () => {
  await runOutage(100, 'freeze');
  await eventually(async () => expect(await readDisks(100)).toBe('old old'));
  await waitForPhase('frozen');
  await report('thaw NOW 600000 7 100');
  await waitForPhase('alive');
});

test('delivers the held writes when the guest thaws', async () => {
  await runOutage(101, 'hold');
  expect(await readDisks(101)).toBe('new new');
  await report('thaw NOW 600000 7 101');
  await eventually(async () => expect(await readDisks(101)).toBe('old old'));
});

test('resets a fenced node without delivering the held writes, even after a firewall flush', async () => {
  const begin = performance.now();
  await runOutage(102, 'hold');
  await node.sh('nft flush ruleset');
  // TCP doubles its retransmission timeout, so the next attempt comes within the length of the outage.
  await sleep(performance.now() - begin);
  await report('fenced 102');
  await node.qemu.waitForExit(90);
  expect(await readDisks(102)).toBe('new new');
});

test('lets a node that shuts down outlast its watchdog and power off, without delivering the held writes', async () => {
  node = await boot(image, nodeAddress);
  await configure(node, nodeAddress);
  await startGuard();
  const begin = performance.now();
  await runOutage(103, 'hold');
  const outageMs = performance.now() - begin;
  await queryGuard('shutdown on');
  await waitForPhase('stopping');
  // The steps of the daemon, of nftables.service and of systemd's final phase.
  await node.sh('umount -f -l /nas');
  expect(await queryGuard('end fenced')).toBe('disarmed');
  await node.sh('nft flush ruleset', 'kill $(pidof ryokan-guard)');
  await eventually(() => node.sh('! pidof ryokan-guard'));
  await sleep(Math.max(outageMs, (watchdogSeconds + 5) * 1000));
  await node.sh('(sleep 1 && poweroff -f -n &)');
  await node.qemu.waitForSerial(/Power down/, 90);
  expect(await readDisks(103)).toBe('new new');
}, 600_000);
