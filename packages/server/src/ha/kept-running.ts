/** Tells worker processes which guests HA would start again if they were shut down without it. */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { quorumLoss } from '../cluster/quorum.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { DataPaths } from '../host/paths.ts';
import { haPaths, readConfiguration, vmidOf } from './configuration.ts';
import type { ManagerStatus } from './status.ts';
import { managerStatusDocument } from './status.ts';

const shutdownMarker = (paths: DataPaths): string => join(paths.run, 'ha-shutdown');

/** Records whether the node is shutting down. The agent's status shows that only later, and only with quorum. */
export function setShuttingDown(paths: DataPaths, isOn: boolean): void {
  if (isOn) writeFileSync(shutdownMarker(paths), '');
  else rmSync(shutdownMarker(paths), { force: true });
}

export const isShuttingDown = (paths: DataPaths): boolean => existsSync(shutdownMarker(paths));

/**
 * Returns a function that tells whether a shutdown has begun since this call. The node is still marked after
 * 'ryokan shutdown-guests' if the machine stays up, and guests may start then.
 */
export function detectShutdown(paths: DataPaths): () => boolean {
  const wasShuttingDown = isShuttingDown(paths);
  return () => !wasShuttingDown && isShuttingDown(paths);
}

export function guestsKeptRunning({
  store,
  paths,
}: {
  readonly store: ConfigStore;
  readonly paths: DataPaths;
}): Set<number> {
  const text = store.get(haPaths.managerStatus)?.text;
  if (text === undefined || isShuttingDown(paths) || quorumLoss(paths)) return new Set();
  // With a damaged status, HA counts as armed.
  const { disarm, service_status = {} }: Partial<ManagerStatus> =
    managerStatusDocument.inspect(text).value ?? {};
  if (disarm) return new Set();
  const { services } = readConfiguration({ resources: store.get(haPaths.resources)?.text }, () => undefined);
  const kept = [...services.values()].filter(
    ({ sid, state }) => state === 'started' && service_status[sid]?.state !== 'error',
  );
  return new Set(kept.map(({ sid }) => vmidOf(sid)));
}

/** Throws if HA would wake the VM as soon as it has been hibernated. */
export function assertHibernationLasts(
  services: Parameters<typeof guestsKeptRunning>[0],
  vmid: number,
): void {
  if (!guestsKeptRunning(services).has(vmid)) return;
  throw new RyokanError(
    'state',
    msg`[ha.wouldWake] VM ${vmid} cannot be hibernated, because HA would start it again. Run 'ha-manager set vm:${vmid} --state ignored' first`,
    { context: { vmid } },
  );
}
