/**
 * Corrects the owners of guests when a config backup is restored for the whole cluster. Guests may have moved
 * since the backup. With the old owners, HA would start a second copy of a running guest, and a stopped guest
 * would start from an outdated replica.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import { type Member, membersPath, readMembers } from '../../cluster/members-document.ts';
import { readServedCertificate } from '../../cluster/pki/served-certificate.ts';
import { ForwardingTokens } from '../../cluster/rpc/forwarding-token.ts';
import { requestNode } from '../../cluster/rpc/node-request.ts';
import { recordUnconfirmedNodes } from '../../cluster/unconfirmed-nodes.ts';
import { isForCluster, replacedByRestore } from '../../config-store/backup-files.ts';
import { catalog, documentsWhere } from '../../config-store/catalog/catalog.ts';
import { openSqliteStore } from '../../config-store/sqlite/store.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import {
  type GuestType,
  guestOwner,
  readGuest,
  usedVmids,
  writeGuest,
} from '../../guests/core/guest-store.ts';
import { epochOf } from '../../guests/core/ha-start.ts';
import { handOver } from '../../guests/core/ownership.ts';
import { isGuestRunning } from '../../guests/drivers.ts';
import { haPaths, readConfiguration, vmidOf } from '../../ha/configuration.ts';
import { changeResource } from '../../ha/documents.ts';
import { withoutSafeLock } from '../../ha/failover-locks.ts';
import { withoutPendingOrders } from '../../ha/restored-status.ts';
import { managerStatusDocument } from '../../ha/status.ts';
import type { Logger } from '../../host/log.ts';
import { forwardingTokenHeader } from '../../host/net/peer-https-agent.ts';
import type { DataPaths } from '../../host/paths.ts';
import { keepConfigsOfRenamedDisks } from './disks.ts';
import { keepPresentMembers } from './members.ts';
import { correctStandaloneGuests, withStoreIn } from './standalone.ts';

const author = 'restore-config';
const responseTimeoutMs = 5000;

/** Exists from a restore until the node has claimed the guests that it runs. */
const unclaimedPath = (node: string): string => catalog.unclaimedNode.path(node);

export const hasUnclaimedGuests = ({ store, settings }: RestoreHost): boolean =>
  store.get(unclaimedPath(settings.node)) !== undefined;

interface RestoreHost {
  readonly store: ConfigStore;
  readonly paths: DataPaths;
  readonly settings: { readonly node: string };
  readonly log: Logger;
}

/** A row of `/cluster/resources`. */
interface GuestRow {
  readonly vmid: number;
  readonly type: GuestType;
  readonly node: string;
  readonly status?: string;
  readonly lock?: string;
}

/** The guests of the cluster, as reported by one node. */
export interface NodeView {
  readonly node: string;
  /** True if the node's config is at least as new as the backup. */
  readonly isCurrent: boolean;
  readonly guests: readonly GuestRow[];
}

/**
 * Corrects a restored store before the daemon opens it, so that no node ever acts on the old owners. The other
 * nodes still have their own config at this point.
 */
export async function correctRestoredOwners(paths: DataPaths, node: string, log: Logger): Promise<void> {
  if (!isForCluster(paths)) return correctStandaloneGuests(paths, log);
  const store = openSqliteStore(paths.configDb);
  try {
    const host = { store, paths, settings: { node }, log };
    await withReplacedStore(host, (replaced) => keepPresentMembers(host, replaced));
    const others = Object.entries(readMembers(store)?.nodes ?? {}).filter(([name]) => name !== node);
    const views = await Promise.all(others.map(([name, member]) => viewOf(host, name, member)));
    const running = localGuests(host).map((guest) => ({ ...guest, node, status: 'running' }));
    const reported = [{ node, isCurrent: false, guests: running }, ...views.flatMap((view) => view ?? [])];
    const vmids = new Set(runningIn(reported).map(({ vmid }) => vmid));
    await withReplacedStore(host, (replaced) => keepConfigsOfRenamedDisks(host, replaced, vmids));
    await applyViews(host, [
      ...reported,
      {
        node,
        isCurrent: true,
        guests: (await withReplacedStore(host, (replaced) => movesSince(store, replaced))) ?? [],
      },
    ]);
    await recordUnconfirmedNodes(store, [node, ...views.flatMap((view) => view?.node ?? [])]);
    await store.commit(
      [],
      others.map(([name]) => ({ path: unclaimedPath(name), text: '1\n' })),
      { author },
    );
  } finally {
    await store.close();
  }
}

/**
 * Gives each guest to the node that runs it, or else to its owner in the first current view. Also drops the HA
 * orders that were pending at the time of the backup, and the locks of tasks that have ended since.
 */
export async function applyViews(
  { store, log }: Pick<RestoreHost, 'store' | 'log'>,
  views: readonly NodeView[],
): Promise<void> {
  const running = runningIn(views);
  const known = views.flatMap(({ isCurrent, guests }) => (isCurrent ? guests : []));
  // Later entries of a map win, so the order is reversed.
  const rows = new Map([...running, ...known].reverse().map((row) => [row.vmid, row]));
  for (const [vmid, row] of rows) {
    const owner = guestOwner(store, vmid);
    if (owner?.type !== row.type || owner.node === row.node) continue;
    await handOver(store, { type: owner.type, vmid, from: owner.node, to: row.node }, author);
    log.info({ vmid, node: row.node }, 'a guest has moved since the backup and stays on its present node');
  }
  await dropPendingOrders(store);
  await keepStarted(store, running);
  await removeStaleLocks({ store, log }, views);
}

const runningIn = (views: readonly NodeView[]): GuestRow[] =>
  views.flatMap(({ node, guests }) => guests.filter((guest) => guest.node === node && isActive(guest)));

/** Keeps HA from shutting down the running guests that were stopped at the time of the backup. */
async function keepStarted(store: ConfigStore, running: readonly GuestRow[]): Promise<void> {
  const { services } = readConfiguration({ resources: store.get(haPaths.resources)?.text }, () => undefined);
  for (const { sid, state } of services.values()) {
    const isRunning = running.some(({ vmid }) => vmid === vmidOf(sid));
    if (!isRunning || (state !== 'stopped' && state !== 'disabled')) continue;
    // The agent acts on the status alone. The manager adds the service again.
    await managerStatusDocument.update(
      store,
      [],
      (status) => {
        if (!status) return null;
        const { [sid]: _stopped, ...service_status } = status.service_status;
        return { ...status, service_status };
      },
      { author },
    );
    await changeResource(store, sid, { state: 'started' }, { author });
  }
}

/** Removes the locks that a failover would remove, unless a node reports that the guest is still locked. */
async function removeStaleLocks(
  { store, log }: Pick<RestoreHost, 'store' | 'log'>,
  views: readonly NodeView[],
): Promise<void> {
  const stillLocked = views.flatMap(({ node, isCurrent, guests }) =>
    guests.filter((guest) => guest.lock && (isCurrent || guest.node === node)),
  );
  for (const vmid of usedVmids(store)) {
    const owner = guestOwner(store, vmid);
    if (!owner || stillLocked.some((guest) => guest.vmid === vmid)) continue;
    try {
      const guest = readGuest(store, owner.type, owner.node, vmid);
      const file = withoutSafeLock(store, vmid, guest.file);
      // A mount outlives its task, so only `pct unmount` may remove its lock.
      if (file !== guest.file && guest.file.properties.lock !== 'mounted')
        await writeGuest(store, guest, file, author);
    } catch (error) {
      // One damaged guest config must not stop the restore.
      log.warn({ vmid, reason: messageOf(error) }, 'a restored guest could not be checked for a stale lock');
    }
  }
}

/**
 * Claims the guests that run on this node after it has switched to a restored config. This covers a node that
 * did not respond during the restore.
 */
export async function claimRunningGuests(host: RestoreHost): Promise<void> {
  const { store, settings, log } = host;
  for (const { vmid, type, node: from } of localGuests(host)) {
    if (from === settings.node) continue;
    const hasNewEpoch = trackEpoch(host, vmid);
    const member = readMembers(store)?.nodes[from];
    const view = member && (await viewOf(host, from, member));
    const runsThere = view?.guests.some((guest) => guest.vmid === vmid && isActive(guest));
    if (runsThere || hasNewEpoch())
      log.error({ vmid, owner: from }, 'a guest runs on this node and on its owner; stop one of the two');
    else await handOver(store, { type, vmid, from, to: settings.node }, author);
  }
  await store.commit([], [{ path: unclaimedPath(settings.node), text: null }], { author });
}

/**
 * Returns a test for whether the guest has begun a new epoch since this call. Another node that switches to the restored
 * config raises all revisions by the same amount (config-store/generation.ts), so a second document serves as reference.
 */
function trackEpoch({ store, settings }: RestoreHost, vmid: number): () => boolean {
  const reference = store.get(unclaimedPath(settings.node)) ?? store.get(membersPath);
  const epoch = epochOf(store, vmid);
  return () => {
    const raise = reference ? (store.get(reference.path)?.revision ?? 0) - reference.revision : 0;
    return ![epoch, epoch + raise].includes(epochOf(store, vmid));
  };
}

const isActive = ({ status }: GuestRow): boolean => status === 'running' || status === 'paused';

/** Returns the guests that have a process on this node, each with its owner in the config. */
const localGuests = ({ store, paths }: RestoreHost): GuestRow[] =>
  [...usedVmids(store)].flatMap((vmid) => {
    const owner = guestOwner(store, vmid);
    return owner && isGuestRunning(paths, vmid) ? { vmid, ...owner } : [];
  });

/** Returns undefined if the node does not respond. */
async function viewOf(host: RestoreHost, node: string, member: Member): Promise<NodeView | undefined> {
  const { store, paths, settings, log } = host;
  const get = async <Row>(path: string): Promise<Row[]> => {
    const url = `/api2/json${path}`;
    const caller = { user: 'root@pam', remote: '' };
    const token = new ForwardingTokens(store, paths, settings.node).issue(node, caller, 'GET', url);
    const { status, reason, body } = await requestNode(member, {
      method: 'GET',
      url,
      timeout: responseTimeoutMs,
      identity: readServedCertificate(paths.pki),
      headers: { [forwardingTokenHeader]: token },
    });
    if (status !== 200) throw new Error(`it answered ${status} ${reason}`);
    return (JSON.parse(body.toString('utf8')) as { data: Row[] }).data;
  };
  try {
    const isCurrent = (await get<{ quorate?: number }>('/cluster/status')).some(
      ({ quorate }) => quorate === 1,
    );
    return { node, isCurrent, guests: await get<GuestRow>('/cluster/resources?type=vm') };
  } catch (error) {
    log.warn({ node, reason: messageOf(error) }, 'a node could not be asked which guests it runs');
    return undefined;
  }
}

/** Returns the guests that have a newer epoch in the config that the restore replaced on this node. */
const movesSince = (store: ConfigStore, replaced: ConfigStore): GuestRow[] =>
  [...usedVmids(replaced)].flatMap((vmid) => {
    const owner = guestOwner(replaced, vmid);
    return owner && epochOf(replaced, vmid) > epochOf(store, vmid) ? { vmid, ...owner } : [];
  });

/** Runs `work` on the config that the restore replaced on this node. Returns undefined if it cannot be read. */
const withReplacedStore = <Result>(
  { paths, log }: RestoreHost,
  work: (replaced: ConfigStore) => Result | Promise<Result>,
): Promise<Result | undefined> => withStoreIn(replacedByRestore(paths), log, work);

async function dropPendingOrders(store: ConfigStore): Promise<void> {
  const text = store.get(haPaths.managerStatus)?.text;
  if (text === undefined) return;
  // The manager rebuilds a damaged status.
  const status = managerStatusDocument.inspect(text).value;
  const writes = [
    {
      path: haPaths.managerStatus,
      text: status ? managerStatusDocument.format(withoutPendingOrders(status)) : null,
    },
    ...documentsWhere(store, ({ onRestore }) => onRestore === 'drop').map(({ path }) => ({
      path,
      text: null,
    })),
  ];
  await store.commit([], writes, { author });
}
