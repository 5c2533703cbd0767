/**
 * The HA service of this node. Combines the node's view of the cluster with the control loops of the HA
 * manager and agent.
 */

import { setGuardShutdown } from '../cluster/fencing/guard.ts';
import { quorumLoss } from '../cluster/quorum.ts';
import { guestUptime } from '../guests/drivers.ts';
import { every, type Periodic } from '../host/every.ts';
import { vmidOf } from './configuration.ts';
import type { Ending, NodeLiveness } from './env.ts';
import { setShuttingDown } from './kept-running.ts';
import type { Load } from './placement/load.ts';
import { ClusterEnv } from './runtime/cluster-env.ts';
import { type Freeze, FreezeWatch, freezeCheckIntervalMs } from './runtime/freeze-watch.ts';
import { HaLoop } from './runtime/loop.ts';
import type { HaRuntimeServices } from './runtime/services.ts';
import { cancelWatchdogTest, concludeWatchdogTest } from './runtime/watchdog-test.ts';
import { shownState } from './shown-state.ts';

export interface HighAvailability {
  readonly env: ClusterEnv;
  readonly rounds: HaLoop;
  open(): Promise<void>;
  /**
   * Prepares for a host shutdown or reboot. Resolves to true once HA no longer needs this node, or to false
   * after `timeoutMs`. Pass undefined as `ending` if the shutdown was canceled.
   */
  leave(ending: Exclude<Ending, 'daemon' | 'failover'> | undefined, timeoutMs: number): Promise<boolean>;
  close(): Promise<void>;
}

export interface HaSources {
  readonly load: () => Load;
  /** Receives the displayed state of each HA guest by VMID, initially and after every change. */
  readonly onStates: (states: ReadonlyMap<number, string>, nodeStates: ReadonlyMap<string, string>) => void;
  /** Receives the current or last freeze of this node's guests, initially and after every change. */
  readonly onFreeze: (freeze: Freeze) => void;
  /** Returns true if the given node is reachable. */
  readonly isOnline: (node: string) => boolean;
  readonly hasQuorum: () => boolean;
}

/** Time after the start of a shutdown by which the manager has ordered every migration that is possible. */
const migrationOrderSeconds = 30;
/** Time limit for all migrations. It is just below the time for which `ryokan shutdown-guests` waits for HA. */
const migrationLimitSeconds = 14 * 60;

/**
 * Returns the ending that the agent acts on, `elapsedSeconds` after the start of the shutdown. 'daemon' freezes
 * the services, whatever the shutdown policy.
 */
function effectiveEnding(env: ClusterEnv, requested: Ending, elapsedSeconds: number): Ending {
  if (requested === 'cluster') return requested;
  // A cluster shutdown ends by powering off the machine, which announces the shutdown once more.
  if (env.ending() === 'cluster') return env.runsServices() ? 'daemon' : 'cluster';
  if (env.configuration().shutdownPolicy !== 'migrate') return requested;
  if (env.ending() === 'failover') return 'failover';
  const requests = env.managerStatus()?.value.node_request ?? {};
  const takesGuests = ({ name, online }: NodeLiveness) =>
    online && name !== env.node && !requests[name]?.maintenance && env.agentStatus(name)?.mode === 'active';
  // If all other nodes are down or going down, the guests would wait for a migration that never comes.
  if (!env.nodes().some(takesGuests)) return 'daemon';
  const own = Object.values(env.managerStatus()?.value.service_status ?? {}).filter(
    ({ node }) => node === env.node,
  );
  const isMoving = own.some(({ target }) => target !== undefined);
  const isWaiting = isMoving || own.some(({ state }) => state === 'started' || state === 'request_start');
  const limit = isMoving ? migrationLimitSeconds : migrationOrderSeconds;
  return isWaiting && elapsedSeconds >= limit ? 'failover' : requested;
}

export function createHighAvailability(services: HaRuntimeServices, sources: HaSources): HighAvailability {
  const env = new ClusterEnv({
    services,
    isOnline: sources.isOnline,
    hasQuorum: sources.hasQuorum,
    load: sources.load,
    onChange: () => rounds.wake(),
  });
  const rounds = new HaLoop(env);
  const freezes = new FreezeWatch({
    services,
    guard: () => env.protection.guard,
    runningGuests: () =>
      [...env.configuration().services.values()].flatMap(({ sid, state }) =>
        state !== 'ignored' && env.isRunning(sid) ? sid : [],
      ),
    uptimeOf: (sid) => guestUptime(services.paths, vmidOf(sid)),
    onChange: sources.onFreeze,
  });
  let freezeChecks: Periodic | undefined;
  let unwatchStates = () => {};
  let leavingSince: number | undefined;
  const publishStates = () => {
    const manager = env.managerStatus()?.value;
    const all = [...env.configuration().services.values()];
    const nodes = manager ? env.nodes() : [];
    sources.onStates(
      new Map(
        all.map((service) => [
          vmidOf(service.sid),
          shownState(service, manager, nodes, env.hasStandbyMark(service.sid)),
        ]),
      ),
      new Map(Object.entries(manager?.node_status ?? {})),
    );
  };
  return {
    env,
    rounds,
    async open() {
      setShuttingDown(services.paths, false);
      await setGuardShutdown(services.paths, false);
      await concludeWatchdogTest(services);
      env.open();
      rounds.open();
      freezeChecks = every('the report of frozen guests', freezeCheckIntervalMs, () => freezes.check(), {
        log: services.log,
      });
      publishStates();
      unwatchStates = services.store.watch('ha/', publishStates);
    },
    async leave(ending, timeoutMs) {
      const now = env.now();
      leavingSince = ending && (leavingSince ?? now);
      env.prepareEnd(ending && effectiveEnding(env, ending, now - (leavingSince ?? now)));
      setShuttingDown(services.paths, ending !== undefined);
      await setGuardShutdown(services.paths, ending !== undefined);
      if (ending === undefined || !env.managerStatus()) return true;
      // Without quorum, HA can neither move a guest nor confirm anything.
      const hasNoQuorum = () => quorumLoss(services.paths) !== undefined;
      // In a cluster shutdown, the caller stops the HA guests, so waiting for them here would be futile.
      const isFutile = () => hasNoQuorum() || (env.ending() === 'cluster' && env.runsServices());
      if (await rounds.waitForDone(timeoutMs, isFutile)) return env.endProtection();
      if (!hasNoQuorum()) return false;
      // The caller shuts the HA guests down with the others, and calls again. A cluster shutdown does so in any case.
      if (env.runsServices()) return ending !== 'cluster';
      // An armed watchdog would reset the machine while it powers off.
      const isWatchdogArmed = (env.protection.guard?.phase ?? 'waiting') !== 'waiting';
      return !isWatchdogArmed || env.endProtection();
    },
    async close() {
      unwatchStates();
      await freezeChecks?.stop();
      await rounds.close();
      env.close();
      await cancelWatchdogTest(services.paths);
    },
  };
}
