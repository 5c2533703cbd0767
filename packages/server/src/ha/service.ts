/**
 * The HA service of this node. Combines the node's view of the cluster with the control loops of the HA
 * manager and agent.
 */

import { vmidOf } from './configuration.ts';
import type { Ending } from './env.ts';
import type { Load } from './placement/load.ts';
import { ClusterEnv } from './runtime/cluster-env.ts';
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
  leave(ending: Exclude<Ending, 'daemon'> | undefined, timeoutMs: number): Promise<boolean>;
  close(): Promise<void>;
}

export interface HaSources {
  readonly load: () => Load;
  /** Receives the displayed state of each HA guest by VMID, initially and after every change. */
  readonly onStates: (states: ReadonlyMap<number, string>) => void;
  /** Returns true if the given node is reachable. */
  readonly isOnline: (node: string) => boolean;
  readonly hasQuorum: () => boolean;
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
  let unwatchStates = () => {};
  const publishStates = () => {
    const manager = env.managerStatus()?.value;
    const all = [...env.configuration().services.values()];
    sources.onStates(new Map(all.map((service) => [vmidOf(service.sid), shownState(service, manager)])));
  };
  return {
    env,
    rounds,
    async open() {
      await concludeWatchdogTest(services);
      env.open();
      rounds.open();
      publishStates();
      unwatchStates = services.store.watch('ha/', publishStates);
    },
    async leave(ending, timeoutMs) {
      env.prepareEnd(ending);
      if (ending === undefined || !env.managerStatus()) return true;
      return (await rounds.waitForDone(timeoutMs)) && (await env.endProtection());
    },
    async close() {
      unwatchStates();
      await rounds.close();
      env.close();
      await cancelWatchdogTest(services.paths);
    },
  };
}
