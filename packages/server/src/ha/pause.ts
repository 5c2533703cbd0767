/**
 * High availability while a node's network is on trial: a node that is cut off for a moment is not to be reset, nor its guests
 * started elsewhere. What this has disarmed it arms again, also after the worker or the daemon was killed.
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

/** Seconds that the manager has: it waits for guests that are being moved or recovered. */
const patience = 60;
/** Seconds after which the last status of a manager says nothing of the present. */
const managerSilence = 120;
/** How often the daemon looks for something to arm again (ms). */
const checkEvery = 10_000;

const marker = ({ paths }: PauseHost): string => join(paths.root, 'ha-disarmed-for-network');

const statusOf = (store: ConfigStore): ManagerStatus | undefined => {
  const text = store.get(haPaths.managerStatus)?.text;
  return text === undefined ? undefined : (JSON.parse(text) as ManagerStatus);
};

const request = (store: ConfigStore, command: CrmCommand): Promise<number> =>
  update(store, haPaths.commands, (text = '') => `${text}${formatCrmCommand(command)}\n`, {
    author: 'network trial',
  });

/** Resolves when HA acts on nothing any more; at once where it is not in use. Rejects with RyokanError when it goes on. */
export async function disarmHa(host: PauseHost, signal: AbortSignal): Promise<void> {
  const { store } = host;
  const status = readMembers(store) && statusOf(store);
  // What users have disarmed they arm themselves. Without a manager nothing acts.
  if (!status || status.disarm || Date.now() / 1000 - status.timestamp > managerSilence) return;
  writeFileSync(marker(host), '');
  await request(store, { kind: 'disarm', mode: 'freeze' });
  for (let waited = 0; waited < patience; waited++) {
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

/** Arms HA again if `disarmHa` has disarmed it. Rejects without a quorum; the daemon tries again then. */
export async function armHa(host: PauseHost): Promise<void> {
  if (!existsSync(marker(host))) return;
  await request(host.store, { kind: 'arm' });
  rmSync(marker(host), { force: true });
}

/** The daemon's part. Returns the function that ends it. */
export function keepHaArmed(host: PauseHost, log: Logger): () => void {
  // A worker that has just disarmed HA is about to start the trial.
  let idle = 0;
  const timer = setInterval(() => {
    if (!existsSync(marker(host)) || activeTrial(host)) idle = 0;
    else if (++idle * checkEvery > patience * 1000)
      armHa(host).catch((error: unknown) =>
        log.error({ reason: messageOf(error) }, 'high availability could not be armed again'),
      );
  }, checkEvery);
  timer.unref();
  return () => clearInterval(timer);
}
