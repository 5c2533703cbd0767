/** Reboots, shuts down or resets the host. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type Members, votersOf } from '../cluster/members-document.ts';
import { keepsQuorumWithout } from '../cluster/votes/order.ts';
import { runningVmids } from '../guests/running.ts';
import { testWatchdog } from '../ha/runtime/watchdog-test.ts';
import { readTextIfPresent } from '../host/files.ts';
import { requireWatchdog } from '../host/hardware/watchdog.ts';
import { ownsMachine } from '../host/node-settings.ts';
import { run } from '../host/process/exec.ts';
import { hasSystemd, runsAsService } from '../host/process/systemd.ts';
import { isEndlessTask } from '../tasks/endless-tasks.ts';
import type { Services } from './services.ts';

/** `membership` is the content of /proc/self/cgroup. The service runs the machine's own node, wherever its data is. */
export function assertOwnsMachine(
  { paths, settings }: Pick<Services, 'paths' | 'settings'>,
  membership = readTextIfPresent('/proc/self/cgroup') ?? '',
): void {
  if (ownsMachine(paths) || runsAsService(membership)) return;
  throw new RyokanError(
    'unsupported',
    msg`[node.sharesMachine] node '${settings.node}' shares its machine with others (its data is not in the usual folder), so it cannot restart it`,
  );
}

export function assertPowerControlAvailable(services: Services): void {
  assertOwnsMachine(services);
  if (!hasSystemd())
    throw new RyokanError(
      'unsupported',
      msg`[node.noSystemd] systemd does not run this machine; restart or shut it down yourself`,
    );
}

export async function powerHost(services: Services, command: 'reboot' | 'shutdown'): Promise<void> {
  assertPowerControlAvailable(services);
  await run('systemctl', ['--no-block', command === 'reboot' ? 'reboot' : 'poweroff']);
}

/** Returns a warning if other nodes have a quorum now, and would lose it when `node` goes down. */
export function quorumWarning(
  members: Members,
  node: string,
  how: 'shutdown' | 'reset',
  isOnline: (name: string) => boolean,
): Text | undefined {
  const voters = votersOf(members);
  const missing = voters.filter((name) => !isOnline(name));
  const hasQuorum = missing.length * 2 < voters.length;
  const hasOtherNodes = Object.keys(members.nodes).some((name) => name !== node && isOnline(name));
  if (!hasQuorum || !hasOtherNodes || keepsQuorumWithout(members, node, how, { isOnline })) return undefined;
  const remedy =
    missing.length > 0
      ? msg`[node.startVoters] To avoid that, start these first: ${missing.join(', ')}`
      : msg`[node.addVoter] To avoid that, add a witness or a third node`;
  return msg`[node.costsQuorum] Without node '${node}', the cluster loses its quorum. No guest can be started or changed, and the other nodes freeze their HA guests or reset. ${remedy}`;
}

export function assertMachineIdle(services: Services): void {
  assertOwnsMachine(services);
  const running = runningVmids(services.paths);
  if (running.length > 0)
    throw new RyokanError(
      'state',
      msg`[ha.testWithGuests] the test resets this node. Shut its guests down or migrate them first: ${running.join(', ')}`,
    );
  const { rows } = services.tasks.list({ source: 'active', limit: 1000 });
  const busy = rows.filter(({ type }) => !isEndlessTask(type)).map(({ type, id }) => `${type} ${id}`.trim());
  if (busy.length > 0)
    throw new RyokanError(
      'state',
      msg`[ha.testWithTasks] the test resets this node. Wait until its tasks have ended: ${busy.join(', ')}`,
    );
}

/** Lets the watchdog expire, to prove that it resets the host. */
export async function resetByWatchdog(services: Services): Promise<void> {
  assertMachineIdle(services);
  const watchdog = await requireWatchdog(services.settings.watchdog);
  // The reset discards the page cache, which may hold the last writes of the guests that were just stopped.
  await run('sync', [], { timeout: 25_000 });
  assertMachineIdle(services);
  await testWatchdog(services.paths, watchdog);
}
