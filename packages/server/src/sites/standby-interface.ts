/** What standby jobs need from a paired main site. Guests are named by their uid. */

import { RyokanError } from '@ryokan/api/errors.ts';
import {
  partnerRelease,
  partnerReleases,
  partnerReport,
  partnerStatus,
} from '@ryokan/api/methods/sites/partner.ts';
import { taskOutcome } from '@ryokan/api/schema/upid.ts';
import { msg } from '@ryokan/api/text.ts';
import { withTimeLimit } from '../host/net/sockets.ts';
import type { StorageConfig } from '../storage/core/driver.ts';
import type { SiteClient } from '../storage/datastore/site/client.ts';
import type { TaskContext } from '../tasks/task.ts';
import { printable } from '../util/text/printable.ts';
import { retryWhile, waitUntil } from '../util/wait-until.ts';
import { clientOf } from './poll.ts';
import { currentReport } from './reports.ts';
import type { SiteServices } from './services.ts';

export type { FollowedGuest, SiteServices } from './services.ts';

const queryTimeoutMs = 8000;
const releasePollMs = 500;
/** Outlasts a restart of the main site's daemon. */
const releaseRetries = { intervalMs: releasePollMs, maxIntervalMs: 10_000, timeoutMs: 120_000 };

/** Returns the paired site whose backups a storage reads, if any. */
export const siteOfStorage = ({ type, properties }: StorageConfig): string | undefined =>
  type === 'site' ? properties.site : undefined;

export interface RemoteGuestState {
  readonly vmid: number;
  readonly name: string | undefined;
  /** Also true if the guest's node is offline, because the guest may run there. */
  readonly isRunning: boolean;
  /** The guest has been released or has failed over, and cannot start there. */
  readonly isLocked: boolean;
  /** The site has granted a failback of the guest to this one. */
  readonly isFailback: boolean;
}

/** Rejects if the site does not respond within a few seconds. */
export async function remoteGuestStates(
  { store }: SiteServices,
  site: string,
  signal?: AbortSignal,
): Promise<Map<string, RemoteGuestState>> {
  const { summary, failback } = await withTimeLimit(queryTimeoutMs, signal, (limit) =>
    clientOf(store, site).call(partnerStatus, {}, limit),
  );
  const granted = new Set(failback?.guests.map(({ uid }) => uid));
  return new Map(
    summary.guests.flatMap(({ uid, vmid, name, status, lock }) =>
      uid === undefined
        ? []
        : [
            [
              uid,
              {
                vmid,
                name,
                isRunning: status !== 'stopped',
                isLocked: lock === 'standby',
                isFailback: granted.has(uid),
              },
            ],
          ],
    ),
  );
}

/** Sends the report without waiting for the next poll. Rejects if the site does not respond within a few seconds. */
export async function reportNow(services: SiteServices, site: string, signal?: AbortSignal): Promise<void> {
  await withTimeLimit(queryTimeoutMs, signal, (limit) =>
    clientOf(services.store, site).call(partnerReport, currentReport(services, site), limit),
  );
}

export interface ReleasedGuest {
  /** Name of the final backup. */
  readonly backup: string;
  /** The guest was not running when the release began. */
  readonly wasStopped: boolean;
}

function waitForRelease(client: SiteClient, started: { upid?: string }, signal: AbortSignal) {
  const isTemporary = (error: unknown) => error instanceof RyokanError && error.code === 'unavailable';
  const query = () => client.call(partnerReleases, started, signal);
  return waitUntil(
    async () => {
      const current = await retryWhile(isTemporary, query, { ...releaseRetries, signal });
      return !current.running && current;
    },
    { intervalMs: releasePollMs, signal },
  );
}

/** Has a site that has granted a failback back up guests to `source` while they keep running. */
export async function backUpAtSite(
  { store }: SiteServices,
  source: StorageConfig,
  uids: readonly string[],
  task: Pick<TaskContext, 'signal' | 'log'>,
): Promise<void> {
  const { site = '', datastore: storage = '' } = source.properties;
  const client = clientOf(store, site);
  const request = { storage, uids: uids.join(','), 'backup-only': true };
  const started = await client.call(partnerRelease, request, task.signal);
  if (started.upid === undefined) return;
  task.log(msg`[site.backsUpFirst] Site '${site}' backs up the guests while they keep running`);
  const { error = 'OK' } = await waitForRelease(client, started, task.signal);
  if (taskOutcome(error) !== 'failed') return;
  throw new RyokanError(
    'failed',
    msg`[site.backupFailed] site '${site}' could not back up the guests (${printable(error, 500).trim()}). See the log of its task`,
  );
}

/**
 * Has the main site shut down and lock guests, and back them up to `source`, a storage of the type `site`.
 * Guests that are already released are left alone, so the call can be repeated.
 */
export async function releaseAtSite(
  { store }: SiteServices,
  source: StorageConfig,
  uids: readonly string[],
  task: Pick<TaskContext, 'signal' | 'log'>,
): Promise<Map<string, ReleasedGuest>> {
  const { site = '', datastore: storage = '' } = source.properties;
  const client = clientOf(store, site);
  const started = await client.call(partnerRelease, { storage, uids: uids.join(',') }, task.signal);
  if (started.upid !== undefined)
    task.log(msg`[site.releasing] Site '${site}' shuts down the guests and backs them up`);
  const state = await waitForRelease(client, started, task.signal);
  const wanted = state.guests.filter((guest) => guest.storage === storage && uids.includes(guest.uid));
  const released = new Map(
    wanted.map((guest) => [guest.uid, { backup: guest.backup, wasStopped: guest['was-stopped'] === 1 }]),
  );
  if (uids.every((uid) => released.has(uid))) return released;
  throw new RyokanError(
    'failed',
    msg`[site.releaseFailed] site '${site}' has not released the guests (${printable(state.error ?? '-', 500).trim()}). See the log of its task`,
  );
}
