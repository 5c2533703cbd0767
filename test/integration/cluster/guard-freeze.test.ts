/**
 * Tests how the HA guard freezes and thaws guests, and holds back their NFS traffic.
 *
 * @module-tag safety
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cgroupMounts } from '@ryokan/server/host/process/cgroup.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { processStat } from '@ryokan/server/host/process/procfs.ts';
import { expect, test } from 'vitest';
import {
  counting,
  folder,
  freeze,
  guard,
  guests,
  heartbeatInput,
  hierarchies,
  inGuardNetwork,
  isRunning,
  parents,
  phase,
  queryGuard,
  readLog,
  renew,
  replaceGuard,
  runGuest,
  say,
  shell,
  startGuard,
  until,
  useGuard,
  waitForPhase,
  watchdogLog,
} from '../../support/cluster/guard.ts';
import { sleep } from '../../support/node/wait.ts';

useGuard();

const { v1 } = cgroupMounts();

test.each(hierarchies)(
  'thaws a VM only for a timely heartbeat, and kills it after a fence (cgroup $name)',
  async ({ groups }) => {
    await replaceGuard(groups);
    await queryGuard('guests 100* 101');
    await renew();
    const [guest, unfreezable] = [await runGuest(100, '100', counting()), await runGuest(101)];
    let count = await freeze();
    await until('the end of the other guest', () => !isRunning(unfreezable));
    say(`thaw ${process.hrtime.bigint() - 2_000_000n} 1 7 100\nsent NOW 600000 7\nacknowledged NOW 600000`);
    await until('the refusal', () => heartbeatInput().includes('expired\n'));
    expect(await queryGuard('end open')).toBe('an HA guest runs on this node');
    await replaceGuard();
    await queryGuard('guests 100*');
    expect([await phase(), readLog('count').length]).toEqual(['frozen', count]);
    await renew();
    await until('progress', () => readLog('count').length > count);

    count = await freeze();
    say('fenced 100');
    await waitForPhase('idle');
    await until('the end of the guest', () => !isRunning(guest));
    expect(readLog('count').length).toBe(count);
    expect(watchdogLog).not.toContain('R');
    await renew();
    await runGuest(100);
  },
);

test.each([
  ['has no proof of ownership', async () => {}],
  [
    'was taken over under a fence',
    async () => {
      const release = () => say('release 5 100 102');
      await until('the release', () => heartbeatInput().includes('released 5\n') || Boolean(release()));
      expect(await phase()).toBe('frozen');
    },
  ],
])('kills a frozen guest that %s, and thaws the other', async (_title, prepare) => {
  await replaceGuard();
  await queryGuard('guests 100* 101* 102*');
  await renew();
  const lost = await runGuest(100, '100', `while :; do echo >> ${folder}/lost; sleep 0.02; done`);
  await runGuest(101, '101', counting());
  const count = await freeze();
  const lostCount = readLog('lost').length;
  expect(heartbeatInput()).toMatch(/running 7\n.*frozen 100 101\n/s);
  await prepare();
  await renew('101');
  await until('the end of the guest', () => !isRunning(lost));
  await until('progress', () => readLog('count').length > count);
  expect(readLog('lost').length).toBe(lostCount);
  expect(watchdogLog).not.toContain('R');
});

test.each([
  ['fenced 100 101', 'gone\n'],
  ['release 5 100 101', 'released 5\n'],
])(
  'keeps feeding the watchdog after `%s` while the killed guest waits in I/O',
  async (line, confirmation) => {
    const [image, mounted] = [join(folder, 'disk'), join(folder, 'mounted')];
    mkdirSync(mounted);
    await run('mkfs.ext4', ['-q', image, '4M']);
    await run('mount', ['-o', 'loop', image, mounted]);
    try {
      await replaceGuard();
      await queryGuard('guests 100* 101*');
      await renew();
      await run('fsfreeze', ['--freeze', mounted]);
      const guest = await runGuest(100, '100', `: > ${mounted}/file`);
      await until('the blocked write', () => processStat(guest.pid ?? 0)?.state === 'D');
      await freeze();
      const fed = watchdogLog.length;
      // Every heartbeat repeats the line.
      const repeatUntil = (what: string, check: () => boolean) =>
        until(what, () => check() || Boolean(say(line)));
      await repeatUntil('three keepalives', () => watchdogLog.length >= fed + 3);
      expect([isRunning(guest), heartbeatInput().includes(confirmation)]).toEqual([true, false]);
      await run('fsfreeze', ['--unfreeze', mounted]);
      await repeatUntil('the confirmation', () => heartbeatInput().includes(confirmation));
      await until('the end of the guest', () => guest.signalCode === 'SIGKILL');
      expect(watchdogLog).not.toContain('R');
    } finally {
      await run('fsfreeze', ['--unfreeze', mounted], { okCodes: [0, 1] });
      await run('umount', ['--lazy', mounted]);
    }
  },
);

test('keeps a container frozen and off the network when a backup thaws it', async () => {
  await replaceGuard();
  await shell(
    'for n in 0 1; do ip link add veth100i$n type veth peer name peer$n; done; ip link set veth100i0 up',
  );
  const devices = async () => (await shell('ip -brief link show up')).match(/^veth\w+/gm);
  await queryGuard('guests 100*');
  await renew();
  await runGuest(100, '100-monitor');
  const guest = await runGuest(100, '100/ns', counting());
  const count = await freeze();
  const outer = join(parents.at(-1) ?? '', '100');
  if (v1.freezer) writeFileSync(join(outer, 'freezer.state'), 'THAWED');
  else writeFileSync(join(outer, 'cgroup.freeze'), '0');
  await sleep(200);
  expect([await devices(), readLog('count').length]).toEqual([null, count]);
  await renew();
  expect(await devices()).toEqual(['veth100i0']);
  await until('progress', () => readLog('count').length > count);
  await freeze();
  await queryGuard('abandon');
  await until('the end of the container', () => !isRunning(guest));
});

/** Sends its input through a TCP connection to the NFS port, and appends what arrives to a file. */
const nfsConnection = `
const net = require('node:net');
const record = (data) => require('node:fs').appendFileSync(process.argv[1], data);
net.createServer((socket) => socket.on('data', record))
  .listen(2049, '127.0.0.1', () => process.stdin.pipe(net.connect(2049, '127.0.0.1')));`;

test.each([
  ['a fence', 'fenced 100'],
  ['a takeover', 'release 5 100'],
  ['a change of owner', 'thaw NOW 600000 7'],
])(
  'holds back NFS traffic until the thaw, and resets without releasing it after %s',
  async (_title, loss) => {
    await replaceGuard();
    await shell('ip link set lo up');
    const client = spawn(
      'nsenter',
      inGuardNetwork(process.execPath, '-e', nfsConnection, join(folder, 'nas')),
    );
    guests.push(client);
    client.stdin.write('a');
    await until('the first write', () => readLog('nas') === 'a');
    await queryGuard('guests 100~');
    await renew();
    await runGuest(100);
    await freeze();
    client.stdin.write('b');
    await until('the protected table', async () => (await shell('nft list tables')).includes('owned'));
    await shell('nft flush ruleset');
    await sleep(700);
    expect(readLog('nas')).toBe('a');
    await renew();
    await until('the held write', () => readLog('nas') === 'ab');

    await freeze();
    client.stdin.write('c');
    say(loss);
    await until('the reset', () => watchdogLog.endsWith('R'));
    expect(await queryGuard('end fenced')).not.toBe('ended');
    expect([readLog('nas'), heartbeatInput().includes('gone\n')]).toEqual(['ab', false]);
  },
);

/** Kills the guard while it holds the writes of a guest that has exited, and starts another in the same network. */
async function inheritHold(): Promise<void> {
  // The freezer of cgroup v1 would keep the guest from exiting.
  await replaceGuard(hierarchies[0]?.groups);
  const keeper = spawn('nsenter', inGuardNetwork('sh', '-c', 'echo; exec sleep 300'));
  guests.push(keeper);
  await once(keeper.stdout, 'data');
  await queryGuard('guests 100~');
  await renew();
  const guest = await runGuest(100, '100', 'exec sleep 300');
  await freeze();
  for (const child of [guard, guest]) {
    child.kill('SIGKILL');
    await once(child, 'exit');
  }
  await startGuard(parents, 60, 'nsenter', ['--target', String(keeper.pid), '--net']);
  await queryGuard('guests 100~');
}

test('resets a fenced node without delay if the previous guard has died while it held writes', async () => {
  await inheritHold();
  say('fenced 100');
  await until('the reset', () => watchdogLog.endsWith('R'));
  expect(heartbeatInput()).not.toContain('gone\n');
});

test('releases the hold of the previous guard if the node was not fenced', async () => {
  await inheritHold();
  await renew();
  await until('the release', async () => (await shell('nft list tables')).trim() === '');
});

test.each([
  ['keeps an announced method when an older list arrives', 1, 'killing'],
  ['follows the lists again after an announcement', 2, 'frozen'],
])('%s', async (_title, lists, expected) => {
  await replaceGuard();
  await queryGuard('guests 100*');
  say('sent NOW 60000');
  await waitForPhase('alive');
  await runGuest(100);
  expect(await queryGuard('announce 100!')).toBe('ok');
  for (let count = 0; count < lists; count++) await queryGuard('guests 100*');
  say('limit NOW 1');
  await waitForPhase(expected);
  expect(await queryGuard('announce 100~')).toBe('late');
});
