/** Refreshes the package lists, on request and once a day, and announces new updates. */

import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { nodeAptRefresh } from '@ryokan/api/methods/node/packages.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { joinTexts, msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import { every } from '../../host/every.ts';
import { readDirOrEmpty } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { defineStateFile } from '../../host/records/state-file.ts';
import type { Services } from '../../node/services.ts';
import { notify } from '../../notifications/outbox.ts';
import { tableOf } from '../../notifications/templates/format-helpers.ts';
import { wording } from '../../notifications/templates/wording.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { isInFuture } from '../../util/future-time.ts';
import { hideCredentials } from '../../util/url-credentials.ts';
import { type AptServices, aptEnvironment, aptUmask, readOnlyReason, withAptLock } from './apt.ts';
import { machinePackages, type Update } from './packages.ts';
import { readRun } from './rolling/record.ts';

/** Times are in seconds since the epoch. */
export interface RefreshState {
  readonly refreshed?: number;
  readonly error?: string | undefined;
  /** First of the refreshes that have failed in a row. */
  readonly failingSince?: number | undefined;
  /** Last refresh that was to announce new updates, whether it succeeded or not. */
  readonly daily?: number;
  /** Versions that a notification has announced, by package name. */
  readonly announced?: Readonly<Record<string, string>>;
}

const statePath = ({ root }: DataPaths): string => join(root, 'updates.json');
const now = (): number => Math.floor(Date.now() / 1000);

const stateFile = defineStateFile<RefreshState, DataPaths>({
  path: statePath,
  schema: Type.Object({}),
  onDamage: 'reset',
});

/** A damaged file counts as empty, which costs one more refresh and notification. */
export function readRefreshState(paths: DataPaths): RefreshState {
  return stateFile.read(paths) ?? {};
}

export const listsFolder = '/var/lib/apt/lists';
const maxListAgeDays = 7;

/** If this returns true, an empty list of updates does not mean that the node is up to date. */
export function areListsOutdated({ error, refreshed }: RefreshState, folder = listsFolder): boolean {
  // Until the node's first refresh, only the folder shows when apt has last replaced a list.
  const refreshedMs =
    refreshed === undefined ? (statSync(folder, { throwIfNoEntry: false })?.mtimeMs ?? 0) : refreshed * 1000;
  // A node that is off at night misses the nightly refresh without an error.
  const isOld = Date.now() - refreshedMs > maxListAgeDays * 86_400_000 || isInFuture(refreshedMs, Date.now());
  return error !== undefined || isOld || !readDirOrEmpty(folder).some((name) => name.includes('_Packages'));
}

/** Covers the next two nightly refreshes. */
const failureGraceSeconds = 50 * 3600;

/** A mirror that is unreachable for one night needs no administrator. */
export function withoutRecentFailure(state: RefreshState): RefreshState {
  const since = state.failingSince ?? state.refreshed ?? 0;
  return Math.abs(now() - since) < failureGraceSeconds ? { ...state, error: undefined } : state;
}

export const listsOutdated = msg`[updates.listsOutdated] The package lists are missing or outdated, so security updates may go unnoticed`;

const changeState = (paths: DataPaths, change: RefreshState): Promise<void> =>
  stateFile.write(paths, { ...readRefreshState(paths), ...change });

interface RefreshOptions {
  readonly notify?: boolean | undefined;
  readonly quiet?: boolean | undefined;
}

export function refreshLists(
  services: AptServices,
  options: RefreshOptions,
  task: TaskContext,
): Promise<void> {
  const { paths } = services;
  return withAptLock(services, task.signal, async () => {
    if (options.notify) await changeState(paths, { daily: now() });
    const error = await runAptUpdate(services, options.quiet === true, task);
    const { failingSince = now() } = readRefreshState(paths);
    await changeState(
      paths,
      error === undefined ? { refreshed: now(), error, failingSince: undefined } : { error, failingSince },
    );
    // One unreachable repository must not hide the updates of the others.
    const { updates } = await machinePackages.refreshPlan(paths).catch((cause: unknown) => {
      if (error === undefined) throw cause;
      return { updates: undefined };
    });
    if (updates && options.notify) await announceUpdates(services, updates);
    if (error !== undefined) throw new RyokanError('failed', refreshFailure(error));
    task.log(msg`[updates.available] Available updates: ${updates?.length ?? 0}`);
  });
}

export const refreshFailure = (error: string) =>
  msg`[updates.refreshFailed] failed to refresh the package lists: ${error}`;

/** Resolves to apt's error message if it fails. */
async function runAptUpdate(
  services: AptServices,
  quiet: boolean,
  task: TaskContext,
): Promise<string | undefined> {
  try {
    // Without --error-on, apt succeeds although it cannot reach a repository.
    await run('apt-get', ['update', quiet ? '-qq' : '-q', '--error-on=any'], {
      env: aptEnvironment(services),
      umask: aptUmask,
      signal: task.signal,
      timeout: 1_800_000,
      onLine: (line) => task.log(hideCredentials(line)),
    });
    return undefined;
  } catch (error) {
    task.signal.throwIfAborted();
    const firstError = error instanceof ExecError ? /^E: (.*)/m.exec(error.stderr)?.[1] : undefined;
    return hideCredentials(firstError ?? messageOf(error));
  }
}

/** Sends the list of updates if it has a version that no notification has announced yet. */
export async function announceUpdates(
  services: Omit<AptServices, 'locks'>,
  updates: readonly Update[],
): Promise<void> {
  const { announced = {} } = readRefreshState(services.paths);
  if (updates.every(({ Package, Version }) => announced[Package] === Version)) return;
  if (/\bpackage-updates=never\b/.test(datacenterOption(services.store, 'notify') ?? '')) return;
  const { node } = services.settings;
  const lines = updates.map(({ Package, OldVersion, Version, Security }) =>
    joinTexts(
      [
        `${Package}: `,
        OldVersion ?? msg`[notice.packageNew] new`,
        ` -> ${Version}`,
        Security ? msg`[notice.packageSecurity]  (security)` : '',
      ],
      '',
    ),
  );
  await notify(services, {
    severity: 'info',
    time: Date.now(),
    fields: { type: 'package-updates', hostname: node },
    data: {
      'available-updates': tableOf(
        [
          ['package-name', 'Package Name'],
          ['installed-version', 'Installed Version'],
          ['available-version', 'Available Version'],
        ],
        updates.map(({ Package, OldVersion, Version }) => ({
          'package-name': Package,
          'installed-version': OldVersion,
          'available-version': Version,
        })),
      ),
    },
    ...wording(msg`[notice.packages] New software packages available (${node})`, [
      msg`[notice.packagesBody] These updates are available on node '${node}':`,
      '',
      ...lines,
    ]),
  });
  await changeState(services.paths, {
    announced: Object.fromEntries(updates.map(({ Package, Version }) => [Package, Version])),
  });
}

/** Returns the node's latest daily slot in seconds. Each node has a fixed time between 01:00 and 05:30. */
export function lastDailySlot(node: string, at: Date): number {
  const slot = new Date(at);
  slot.setHours(1, createHash('sha1').update(node).digest().readUInt16BE() % 270, 0, 0);
  if (slot > at) slot.setDate(slot.getDate() - 1);
  return slot.getTime() / 1000;
}

export const isDailyRefreshDue = ({ daily = 0 }: RefreshState, node: string, at: Date): boolean =>
  daily < lastDailySlot(node, at) || isInFuture(daily * 1000, at.getTime());

const checkIntervalMs = 30 * 60_000;

/** A slot that passed while the node was down is made up for. Returns a function that stops the timer. */
export function startDailyRefresh(services: Services): () => Promise<void> {
  const { paths, settings, store, tasks, log } = services;
  const check = async () => {
    const isDue = isDailyRefreshDue(readRefreshState(paths), settings.node, new Date());
    // New lists would change the versions that a cluster update has planned.
    if (!isDue || readOnlyReason(services) || readRun(store)?.state === 'running') return;
    await tasks.start(nodeAptRefresh, { node: settings.node, notify: true, quiet: true }, 'root@pam');
  };
  return every('the daily refresh of package lists', checkIntervalMs, check, { log }).stop;
}
