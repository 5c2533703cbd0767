/**
 * Returns a removed guest to its pool, jobs and forwarded ports when it is restored. They are recorded in the
 * configuration at the removal, because a backup is untrusted, and may be older than the administrator's last change.
 */
import { formatNodePort, formatPortSpan } from '@ryokan/api/display/port-span.ts';
import { forbidden, ParameterError, textOf } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import { addToPool, poolOf } from '../../access/pools.ts';
import { rootUser } from '../../access/user-config.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type Section, sectionValue, withValues } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { currentIdentity } from '../../guests/core/identity.ts';
import {
  addPortForward,
  type ForwardHost,
  forwardWaitsText,
  isInForwardableNetwork,
  requireForwardRights,
  storedPortForwards,
} from '../../guests/network/port-forwards.ts';
import { portRangeOfGuest } from '../../guests/network/port-ranges.ts';
import { changeJob, createJob, jobs } from '../../tasks/jobs/jobs.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { isGuestJob, selectsOnly, vmidsIn } from '../core/job-selection.ts';
import type { BackupServices } from '../core/services.ts';

const documents = catalog.removedGuest;
type Memberships = NonNullable<ReturnType<typeof documents.read>>;
type Forward = Memberships['forwards'][number];
type Services = Pick<BackupServices, 'store' | 'access'> & ForwardHost;
type Task = Pick<TaskContext, 'user' | 'log' | 'warn'>;

const restored = (what: Text) => msg`[guest.membershipRestored] restored ${what}`;
const notRestored = (what: Text, error: unknown) =>
  msg`[guest.membershipNotRestored] could not restore ${what}: ${textOf(error)}`;

/** The records of older removals are dropped. */
const maxRecords = 2000;

/** The uid of a restored guest comes from its backup. */
function uidOf(store: ConfigStore, vmid: number): string | undefined {
  const uid = currentIdentity(store, vmid)?.uid;
  return uid !== undefined && documents.match(documents.path(uid)) ? uid : undefined;
}

/** Call this before a guest is removed, and the function that it returns afterwards. That function never rejects. */
export function prepareMemberships(store: ConfigStore, vmid: number, isPurged: boolean) {
  const uid = uidOf(store, vmid);
  const pool = poolOf(readUserConfig(store), vmid);
  const listing = jobs(store).filter(
    (job) => isGuestJob(job) && vmidsIn(sectionValue(job, 'vmid')).has(vmid),
  );
  const record: Memberships = {
    vmid,
    ...(pool === undefined ? {} : { pool }),
    jobs: listing.map((job) => ({
      type: job.type ?? '',
      id: job.id,
      ...(isPurged && selectsOnly(job, vmid) ? { purged: job.lines.map((line) => [...line]) } : {}),
    })),
    forwards: storedPortForwards(store, vmid)
      .filter((forward) => (forward.uid ?? uid) === uid)
      .map(({ proto, port, guestPort, count, nodeAddress, follows = false, delegated = false }) => ({
        proto,
        port,
        guestPort,
        ...(count === undefined ? {} : { count }),
        ...(nodeAddress === undefined ? {} : { nodeAddress }),
        follows,
        delegated,
      })),
  };
  return async (task: Task): Promise<void> => {
    if (uid === undefined || (pool === undefined && listing.length + record.forwards.length === 0)) return;
    const newestFirst = documents.list(store).sort((a, b) => b.revision - a.revision);
    const dropped = newestFirst.slice(maxRecords - 1).filter(({ path }) => path !== documents.path(uid));
    const writes = [
      { path: documents.path(uid), text: documents.format(record) },
      ...dropped.slice(-10).map(({ path }) => ({ path, text: null })),
    ];
    await store
      .commit([], writes, { author: task.user })
      .catch((error: unknown) =>
        task.warn(
          msg`[guest.membershipsNotSaved] the pool, jobs and forwarded ports of the guest could not be recorded for a later restore: ${textOf(error)}`,
        ),
      );
  };
}

/** Does nothing for a copy beside its original, which has another uid. A membership that cannot be restored causes a warning. */
export async function restoreMemberships(
  services: Services,
  request: {
    readonly vmid: number;
    readonly pool?: string | undefined;
    /** The guest is the removed one itself, not a backup of it, so its forwards need no new permission. The trash restores its pool. */
    readonly isFromTrash?: boolean;
  },
  task: Task,
): Promise<void> {
  const { vmid } = request;
  const { store } = services;
  const uid = uidOf(store, vmid);
  const record = uid === undefined ? undefined : documents.read(store, uid);
  if (uid === undefined || !record) return;
  const attempt = (what: Text, work: () => Promise<unknown>) =>
    work().then(
      () => task.log(restored(what)),
      (error: unknown) => task.warn(notRestored(what, error)),
    );
  const canAny = (path: string, privileges: readonly Privilege[]) =>
    task.user === rootUser ||
    request.isFromTrash === true ||
    privileges.some((name) => services.access.privileges(task.user, path).has(name));

  const pool = request.pool === undefined && !request.isFromTrash ? record.pool : undefined;
  const users = readUserConfig(store);
  if (pool !== undefined && users.pools.has(pool) && poolOf(users, vmid) === undefined)
    await attempt(msg`[guest.membershipOfPool] the membership in pool '${pool}'`, async () => {
      if (!canAny(`/pool/${pool}`, ['VM.Allocate', 'Pool.Allocate']))
        throw forbidden(`/pool/${pool}`, ['VM.Allocate']);
      await addToPool(store, pool, vmid, task.user);
    });

  for (const { type, id, purged } of record.jobs) {
    const what = msg`[guest.membershipOfJob] the membership in job '${id}'`;
    const present = jobs(store, type).find((job) => job.id === id);
    const edit = (job: Section) => withGuest(store, job, record.vmid, vmid);
    if (present && sectionValue(edit(present), 'vmid') !== sectionValue(present, 'vmid'))
      await attempt(what, () => changeJob(store, type, id, edit, task.user));
    else if (!present && purged) {
      const lines = purged.map(([key = '', value = '']): [string, string] => [key, value]);
      const job = withValues({ type, id, lines }, { vmid: [String(vmid)] });
      await attempt(what, () => createJob(store, job, task.user));
    }
  }

  const add = async (
    { proto, guestPort, count, nodeAddress, follows, delegated }: Forward,
    port?: number,
  ) => {
    // A forward of the guest's owner must not become one that cannot be revoked.
    const caller = { can: delegated ? () => false : canAny };
    const rights = requireForwardRights(caller, services.settings.node, portRangeOfGuest(store, vmid));
    const wanted = {
      ...rights,
      vmid,
      proto: proto === 'udp' ? 'udp' : 'tcp',
      port,
      guestPort,
      count,
      nodeAddress,
      isRestored: true,
    } as const;
    const added = await addPortForward(
      services,
      { ...wanted, follows: follows && rights.follows !== false },
      task.user,
    );
    if (!isInForwardableNetwork(services, vmid))
      task.warn(forwardWaitsText(vmid, { ...wanted, port: added }));
    return added;
  };
  await restoreForwards(record.forwards, add, task);
  await store.commit([], [{ path: documents.path(uid), text: null }], { author: task.user });
}

/** A forward whose port is no longer available gets a free one. It goes last, so that it takes none of the others' ports. */
async function restoreForwards(
  forwards: readonly Forward[],
  add: (forward: Forward, port?: number) => Promise<number>,
  task: Task,
): Promise<void> {
  const what = (forward: Forward) =>
    msg`[guest.membershipOfPort] the forwarded port ${formatPortSpan(forward)}/${forward.proto}`;
  const displaced: Forward[] = [];
  for (const forward of forwards)
    await add(forward, forward.port).then(
      () => task.log(restored(what(forward))),
      (error: unknown) =>
        error instanceof ParameterError
          ? displaced.push(forward)
          : task.warn(notRestored(what(forward), error)),
    );
  for (const forward of displaced)
    await add(forward).then(
      (port) =>
        task.warn(
          msg`[guest.membershipOtherPort] port ${formatNodePort(forward)} is no longer available, so port ${String(port)} now leads to port ${String(forward.guestPort)} of the guest`,
        ),
      (error: unknown) => task.warn(notRestored(what(forward), error)),
    );
}

/** A job that now selects its guests in another way stays as it is. */
function withGuest(store: ConfigStore, job: Section, formerVmid: number, vmid: number): Section {
  const listed = vmidsIn(sectionValue(job, 'vmid'));
  if (listed.size === 0 || listed.has(vmid)) return job;
  if (!guestOwner(store, formerVmid)) listed.delete(formerVmid);
  return withValues(job, { vmid: [[...listed, vmid].join(',')] });
}
