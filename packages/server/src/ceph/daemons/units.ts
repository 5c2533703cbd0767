/**
 * Starts and stops the Ceph daemons of this node, as Debian's systemd units or, without systemd, as detached
 * processes. All functions are idempotent. None of them asks Ceph whether a stop is safe, or waits until a daemon has
 * joined the cluster.
 */
import { statSync } from 'node:fs';
import { assertNotDryRun } from '../../config-store/dry-run.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import { hasSystemd, readUnitStates } from '../../host/process/systemd.ts';
import { invalidateCephCache } from '../command.ts';
import { type CephDaemon, daemonName, daemonUnit } from './daemon.ts';
import { detachedState, setDetachedEnabled, startDetached, stopDetached } from './detached.ts';
import { repairManagerModules } from './manager-modules.ts';

export {
  type CephDaemon,
  type DaemonType,
  daemonFolder,
  daemonName,
  daemonUnit,
  localDaemons,
} from './daemon.ts';

export interface DaemonState {
  readonly running: boolean;
  /** Whether the daemon starts at boot. */
  readonly enabled: boolean;
}

/** Returns false in a lab node on a machine with systemd, whose units would not see the node's folders. */
export function usesSystemd(): boolean {
  if (!hasSystemd() || readTextIfPresent('/proc/1/comm')?.trim() !== 'systemd') return false;
  const [own, init] = ['', '/proc/1/root'].map((root) =>
    statSync(`${root}/var/lib/ceph`, { throwIfNoEntry: false }),
  );
  return own?.dev === init?.dev && own?.ino === init?.ino;
}

const systemctl = (args: readonly string[], signal?: AbortSignal) =>
  run('systemctl', args, { timeout: 300_000, ...(signal ? { signal } : {}) });

async function change(daemon: CephDaemon, work: (unit: string) => Promise<unknown>): Promise<void> {
  assertNotDryRun(`a change of ${daemonName(daemon)}`);
  try {
    await work(daemonUnit(daemon));
  } finally {
    invalidateCephCache();
  }
}

/** Ceph's units allow only a few starts in 30 minutes, and count those that an administrator requests. */
const resetStartLimit = (unit: string) => run('systemctl', ['reset-failed', unit], { okCodes: [0, 1] });

export const startDaemon = (daemon: CephDaemon, signal?: AbortSignal): Promise<void> =>
  change(daemon, async (unit) => {
    if (daemon.type === 'mgr') await repairManagerModules();
    if (!usesSystemd()) return startDetached(daemon);
    await resetStartLimit(unit);
    return systemctl(['start', unit], signal);
  });

/** Resolves after the process has exited. */
export const stopDaemon = (daemon: CephDaemon, signal?: AbortSignal): Promise<void> =>
  change(daemon, (unit) =>
    usesSystemd() ? systemctl(['stop', unit], signal) : stopDetached(daemon, signal),
  );

/** Cannot be aborted between the stop and the start, which would leave the daemon down. */
export const restartDaemon = (daemon: CephDaemon, signal?: AbortSignal): Promise<void> =>
  change(daemon, async (unit) => {
    signal?.throwIfAborted();
    if (daemon.type === 'mgr') await repairManagerModules();
    if (!usesSystemd()) return stopDetached(daemon).then(() => startDetached(daemon));
    await resetStartLimit(unit);
    return systemctl(['restart', unit], signal);
  });

export const enableDaemon = (daemon: CephDaemon): Promise<void> =>
  change(daemon, (unit) =>
    usesSystemd()
      ? systemctl(['enable', unit, `ceph-${daemon.type}.target`, 'ceph.target'])
      : setDetachedEnabled(daemon, true),
  );

export const disableDaemon = (daemon: CephDaemon): Promise<void> =>
  change(daemon, async (unit) => {
    if (!usesSystemd()) return setDetachedEnabled(daemon, false);
    // ceph-volume enables the units of OSDs under /run.
    if (daemon.type === 'osd') await systemctl(['disable', '--runtime', unit]);
    await systemctl(['disable', unit]);
    return resetStartLimit(unit);
  });

export async function daemonState(daemon: CephDaemon): Promise<DaemonState> {
  if (!usesSystemd()) return detachedState(daemon);
  const unit = daemonUnit(daemon);
  const state = (await readUnitStates([unit])).get(unit);
  return {
    running: ['active', 'reloading', 'deactivating'].includes(state?.activeState ?? ''),
    enabled: state?.unitState.startsWith('enabled') === true,
  };
}
