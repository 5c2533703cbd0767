/**
 * Tests how the HA guard ends guests and resets the node: at the deadline, in a shutdown and when the node resigns.
 *
 * @module-tag safety
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { run } from '@ryokan/server/host/process/exec.ts';
import { processStat } from '@ryokan/server/host/process/procfs.ts';
import { expect, test } from 'vitest';
import {
  counting,
  deadlineMs,
  freeze,
  guard,
  guests,
  heartbeatInput,
  inGuardNetwork,
  isRunning,
  millisecondsSinceLastHeartbeat,
  phase,
  queryGuard,
  readLog,
  renew,
  replaceGuard,
  runGuest,
  say,
  setHeartbeat,
  shell,
  startGuest,
  timeout,
  until,
  useGuard,
  waitForPhase,
  watchdogLog,
} from '../../support/cluster/guard.ts';
import { sleep, waitFor } from '../../support/node/wait.ts';

useGuard();

test('kills guests at the deadline when heartbeats fail, and allows starts again when they recover', async () => {
  // No guest may start before the first heartbeat.
  await queryGuard('guests 100 101');
  const early = startGuest(100);
  // Unlike `exit`, `close` is emitted only after stderr has been read.
  await once(early, 'close');
  expect(readLog('errors')).toContain('no contact with the majority');
  expect(watchdogLog).toBe('');

  setHeartbeat(true);
  await waitForPhase('alive');
  // A guest that forks must be killed with all its children.
  const forking = await runGuest(100, '100', 'while :; do sleep 0.01; done');
  const other = await runGuest(101);
  await sleep(deadlineMs + 300);
  await waitFor(() => watchdogLog.startsWith('TFF'), { timeout: 10, what: 'the second keepalive' });
  expect([isRunning(forking), isRunning(other)]).toEqual([true, true]);
  expect(heartbeatInput()).toContain('guests 100 101\n');

  setHeartbeat(false);
  await waitFor(() => !isRunning(forking) && !isRunning(other), {
    timeout: 10,
    every: 5,
    what: 'the end of both',
  });
  // The deadline counts from the last heartbeat. Other nodes take over when the watchdog would have fired.
  const silence = millisecondsSinceLastHeartbeat();
  expect(silence).toBeGreaterThanOrEqual(deadlineMs);
  expect(silence).toBeLessThan(deadlineMs + timeout * 1000);
  await waitForPhase('idle');
  // Poll, because the heartbeat process writes the message asynchronously.
  await waitFor(() => heartbeatInput().includes('gone\n'), {
    timeout: 10,
    what: 'the news that all are gone',
  });
  // All guests have been killed, so no reset is needed and the guard keeps feeding the watchdog.
  const before = watchdogLog.length;
  await waitFor(() => watchdogLog.length > before, { timeout: 10, what: 'the next keepalive' });
  expect(watchdogLog).toMatch(/^TF+$/);
  const late = startGuest(100);
  await waitFor(() => !isRunning(late), { timeout: 10, what: 'the refusal' });

  setHeartbeat(true);
  await waitForPhase('alive');
  await runGuest(100);
  expect(await queryGuard('end fenced')).toBe('an HA guest runs on this node');
  // The guard polls for hours on a busy node, so it must use almost no CPU time.
  const stat = processStat(guard.pid ?? 0);
  expect((stat?.utime ?? 0) + (stat?.stime ?? 0)).toBeLessThan(50);
});

test('stops feeding the watchdog and resets the node when killing a guest is not enough to fence it', async () => {
  await queryGuard('guests 100! 101');
  setHeartbeat(true);
  await waitForPhase('alive');
  const guest = await runGuest(100);
  setHeartbeat(false);
  await waitFor(() => !isRunning(guest), { timeout: 10, what: 'the end of the guest' });
  await waitFor(() => watchdogLog.endsWith('R'), { timeout: 10, what: 'the reset' });
  await sleep(timeout * 1000);
  expect(watchdogLog).toMatch(/^TF+R+$/);
  expect(await phase()).toBe('killing');
});

test('resets the node immediately if the guard was stalled for too long', async () => {
  await queryGuard('guests 100');
  setHeartbeat(true);
  await waitForPhase('alive');
  const guest = await runGuest(102, '102-start');
  guard.kill('SIGSTOP');
  // Receive the keepalive that the guard may have sent just before it stopped.
  await sleep(200);
  const before = watchdogLog;
  await sleep(deadlineMs + timeout * 1000 + 300);
  expect(watchdogLog).toBe(before);
  guard.kill('SIGCONT');
  // Another node may already be running the guest, so this node must reset immediately.
  await waitFor(() => watchdogLog.includes('R'), { timeout: 5, what: 'the reset' });
  await waitFor(() => !isRunning(guest), { timeout: 5, what: 'the end of the guest' });
});

test('lets only a self-contained guest continue in a shutdown, without its network and the watchdog', async () => {
  await replaceGuard();
  await shell('ip tuntap add tap100i0 mode tap; ip link set tap100i0 up');
  await queryGuard('guests 100*= 101*');
  await renew();
  await queryGuard('shutdown on');
  await runGuest(100, '100', counting());
  const shared = await runGuest(101);
  say('limit NOW 1');
  await waitForPhase('stopping');
  const count = readLog('count').length;
  await until('progress', () => readLog('count').length > count);
  await until('the end of the other guest', () => !isRunning(shared));
  await until('the end of the watchdog', () => watchdogLog.endsWith('V'));
  expect(await shell('ip -brief link show up')).not.toContain('tap100i0');
  expect(await queryGuard('enter 101')).not.toBe('yes');
  expect(await queryGuard('end fenced')).toBe('disarmed');
  expect(watchdogLog).not.toContain('R');
});

test('freezes an unplugged guest again if the shutdown is canceled, and plugs it in with its thaw', async () => {
  await replaceGuard();
  await shell('ip tuntap add tap100i0 mode tap; ip link set tap100i0 up');
  await queryGuard('guests 100*=');
  await renew();
  await queryGuard('shutdown on');
  await runGuest(100, '100', counting());
  say('limit NOW 1');
  await waitForPhase('stopping');
  await queryGuard('shutdown off');
  await waitForPhase('frozen');
  await until('the watchdog', () => /V.*F$/.test(watchdogLog));
  expect(await shell('ip -brief link show up')).not.toContain('tap100i0');
  const count = readLog('count').length;
  say('thaw NOW 600000 9 100');
  await waitForPhase('alive');
  await until('progress', () => readLog('count').length > count);
  expect(await shell('ip -brief link show up')).toContain('tap100i0');
  expect(watchdogLog).not.toContain('R');
});

test('keeps NFS blocked without a reset when the node shuts down, even after a firewall flush', async () => {
  await replaceGuard();
  const keeper = spawn('nsenter', inGuardNetwork('sh', '-c', 'echo; exec sleep 300'));
  guests.push(keeper);
  await once(keeper.stdout, 'data');
  await queryGuard('guests 100~');
  await renew();
  const guest = await runGuest(100);
  await freeze();
  await queryGuard('shutdown on');
  await until('the end of the guest', () => !isRunning(guest));
  expect(await queryGuard('end fenced')).toBe('disarmed');
  await shell('nft flush ruleset');
  guard.kill('SIGTERM');
  await once(guard, 'exit');
  const rules = await run('nsenter', ['--target', String(keeper.pid), '--net', 'nft', 'list', 'ruleset']);
  expect(rules.stdout).toMatch(/table inet ryokan-hold \{[^}]*tcp dport 2049 drop/);
  expect(watchdogLog).toMatch(/^[^R]*V$/);
});

/** Sends heartbeats until the guard has released exactly these guests. */
const waitForRelease = (cause: string, vmids: string) =>
  waitFor(
    () => heartbeatInput().includes(`resigned ${cause} 8 ${vmids}\n`) || Boolean(say('sent NOW 600000 8')),
    {
      // The flush covers all file systems of the machine.
      timeout: 100,
      every: 100,
      what: `the release of ${vmids}`,
    },
  );

test('admits no guest after the disk has failed, and releases each guest when it has exited', async () => {
  await replaceGuard();
  await queryGuard('guests 100~ 101* 102*');
  await renew();
  const [crashing, other] = [await runGuest(100, '100', 'exec sleep 300'), await runGuest(101)];
  say('resign disk');
  await waitForPhase('resigned');
  expect(await queryGuard('enter 102')).not.toBe('yes');
  await waitForRelease('disk', '102');
  crashing.kill('SIGKILL');
  await waitForRelease('disk', '100 102');
  expect(isRunning(other)).toBe(true);
  say('resign fenced');
  await until('the end of the other guest', () => !isRunning(other));
  await waitForRelease('fenced', '100 101 102');
  expect(watchdogLog).not.toContain('R');
}, 240_000);

test('resets a node that an administrator fences while a guest may have queued writes', async () => {
  await replaceGuard();
  await queryGuard('guests 100~');
  await renew();
  await runGuest(100);
  say('resign fenced');
  await until('the reset', () => watchdogLog.endsWith('R'));
  expect(heartbeatInput()).not.toContain('resigned');
});
