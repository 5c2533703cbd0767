/**
 * Disarms HA while a node's network config is on trial. The node may briefly lose its connection, and HA
 * would otherwise fence it and start its guests elsewhere. HA is always rearmed afterward, even if the worker
 * or the daemon was killed.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../cluster/members-document.ts';
import { type ConfigStore, update } from '../config-store/store.ts';
import type { Logger } from '../host/log.ts';
import { activeTrial } from '../network/host/trial/trial.ts';
import { haPaths } from './configuration.ts';
import { type CrmCommand, formatCrmCommand } from './manager/crm-commands.ts';
import type { ManagerStatus } from './status.ts';

interface PauseHost {
  readonly paths: { readonly root: string };
  readonly store: ConfigStore;
}

/**
 * Time in seconds that the HA manager has to disarm. It first waits for guests that are being migrated or
 * recovered.
 */
const disarmTimeoutSeconds = 60;
/** Age in seconds after which the manager status is considered stale. */
const maxStatusAgeSeconds = 120;
/** Interval in ms at which the daemon checks whether HA needs to be rearmed. */
const checkIntervalMs = 10_000;

const marker = ({ paths }: PauseHost): string => join(paths.root, 'ha-disarmed-for-network');

const statusOf = (store: ConfigStore): ManagerStatus | undefined => {
  const text = store.get(haPaths.managerStatus)?.text;
  return text === undefined ? undefined : (JSON.parse(text) as ManagerStatus);
};

const request = (store: ConfigStore, command: CrmCommand): Promise<number> =>
  update(store, haPaths.commands, (text = '') => `${text}${formatCrmCommand(command)}\n`, {
    author: 'network trial',
  });

/**
 * Disarms HA and waits until the manager confirms. Resolves immediately if HA is not in use. Rejects with
 * RyokanError if HA is not disarmed in time.
 */
export async function disarmHa(host: PauseHost, signal: AbortSignal): Promise<void> {
  const { store } = host;
  const status = readMembers(store) && statusOf(store);
  // If a user disarmed HA, rearming is up to that user. Without an active manager there is nothing to disarm.
  if (!status || status.disarm || Date.now() / 1000 - status.timestamp > maxStatusAgeSeconds) return;
  writeFileSync(marker(host), '');
  await request(store, { kind: 'disarm', mode: 'freeze' });
  for (let waited = 0; waited < disarmTimeoutSeconds; waited++) {
    if (statusOf(store)?.disarm?.state === 'disarmed') return;
    await sleep(1000, undefined, { signal });
  }
  await armHa(host);
  throw new RyokanError(
    'state',
    msg(
      'network.haNotDisarmed',
    )`High availability could not be disarmed, so the network was not changed. Wait until no guest is being moved or recovered, then try again.`,
  );
}

/**
 * Rearms HA if `disarmHa` disarmed it. Rejects if there is no quorum, in which case the daemon retries later.
 */
export async function armHa(host: PauseHost): Promise<void> {
  if (!existsSync(marker(host))) return;
  await request(host.store, { kind: 'arm' });
  rmSync(marker(host), { force: true });
}

/**
 * Starts the daemon's periodic check that rearms HA if it was left disarmed. Returns a function that stops
 * the check.
 */
export function keepHaArmed(host: PauseHost, log: Logger): () => void {
  // Wait before rearming, because a worker that has just disarmed HA may not have started its trial yet.
  let idle = 0;
  const timer = setInterval(() => {
    if (!existsSync(marker(host)) || activeTrial(host)) idle = 0;
    else if (++idle * checkIntervalMs > disarmTimeoutSeconds * 1000)
      armHa(host).catch((error: unknown) =>
        log.error({ reason: messageOf(error) }, 'high availability could not be armed again'),
      );
  }, checkIntervalMs);
  timer.unref();
  return () => clearInterval(timer);
}
