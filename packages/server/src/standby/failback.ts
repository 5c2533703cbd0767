/**
 * The whole way back, run at the main site: pairs the sites, moves the guests with a temporary job and a planned switch,
 * and cleans up. Each step finds its state in the documents of the two sites, so the task can be repeated.
 */
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { standbyFailback } from '@ryokan/api/methods/backup/standby.ts';
import type { PartnerStatus } from '@ryokan/api/methods/sites/partner.ts';
import { msg } from '@ryokan/api/text.ts';
import { rootUser } from '../access/user-config.ts';
import { firstStorage, isDefaultJob } from '../backup/core/default-job.ts';
import { vmidsIn } from '../backup/core/job-selection.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import { sectionValue } from '../config-store/documents/section-document.ts';
import { standbyMarkOf } from '../guests/core/config/standby-mark.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { listOf } from '../host/health-check.ts';
import { partnerNames, requirePartner, vmidsByUid } from '../sites/documents.ts';
import { storagesOfSite } from '../sites/links.ts';
import { connectForFailback, renewPairing, statusOfSite } from '../sites/reconnect.ts';
import { isShareable } from '../sites/shared-backups.ts';
import { backUpAtSite } from '../sites/standby-interface.ts';
import { removeDefinition } from '../storage/core/config/definitions.ts';
import { contentOf, isForNode, isOn } from '../storage/core/config/storage-config.ts';
import { jobs } from '../tasks/jobs/jobs.ts';
import type { TaskContext } from '../tasks/task.ts';
import { HeldBack } from './held-back.ts';
import { requireStandbyJob, type StandbyJobConfig, siteOfJob, standbyJobsOf } from './job.ts';
import { removeStandbyJob, saveFailbackJob } from './job-changes.ts';
import { guestRecords, guestsOfJob } from './records.ts';
import { runSwitch } from './takeover.ts';

type Request = ParamsOf<typeof standbyFailback>;

interface Returning {
  readonly uid: string;
  /** The VMID at the other site. */
  readonly vmid: number;
  /** The VMID that the guest had here before its failover. */
  readonly formerVmid: number | undefined;
  /** The node of the guest here. Undefined if this site was reinstalled. */
  readonly node: string | undefined;
}

const jobIdOf = (site: string, node: string): string => `failback-${site}-${node}`.slice(0, 64);

export const runFailback = (services: BackupServices, request: Request, task: TaskContext): Promise<void> =>
  services.locks.with(`failback-${request.site}`, () => failBack(services, request, task), {
    signal: task.signal,
    isRunLock: true,
  });

async function failBack(services: BackupServices, request: Request, task: TaskContext): Promise<void> {
  const { store, settings, paths } = services;
  const { site, local } = request;
  const context = { store, paths, node: settings.node, author: task.user };
  const status = await connectForFailback(context, site, request['pairing-code'], request.address, task);
  const guests = returningGuests(services, status, request);
  const jobNodes = standbyJobsOf(store).flatMap(({ id, node }) => (id === jobIdOf(site, node) ? node : []));
  const nodes = new Set([...guests.map(({ node = settings.node }) => node), ...jobNodes]);
  if (!local) {
    if (nodes.size === 0) assertAllAreBack(services, status, site, task);
    const grant = { withoutAnswer: request['without-answer'], allowsSwitch: request['allow-switch'] };
    // The other site accepts this only while the failback lasts.
    await renewPairing(
      services,
      site,
      status,
      { ...grant, storage: () => pointsFor(services, request) },
      task,
    );
  }
  const own = guests.filter(({ node }) => node === settings.node || (node === undefined && !local));
  const failures: unknown[] = [];
  // The other site releases one group of guests at a time.
  for (const node of local ? [settings.node] : nodes) {
    const work =
      node === settings.node
        ? failBackHere(services, request, status, own, task)
        : failBackOn(services, node, request, task);
    await work.catch((error: unknown) => {
      task.signal.throwIfAborted();
      if (nodes.size > 1) task.warn(textOf(error));
      failures.push(error);
    });
  }
  if (failures.length > 0) throw failures[0];
  if (local || (await statusOfSite(store, site, task.signal)).storages.length > 0) return;
  const sources = standbyJobsOf(store).map(({ source }) => source);
  for (const { storage } of storagesOfSite(context, site))
    if (!sources.includes(storage)) await removeDefinition(context, storage);
  task.log(msg`[standby.failbackDone] all guests are back from site '${site}'`);
}

/** An ordinary invitation also shares the other site's own guests, so it brings back only those that are locked here. */
function returningGuests(
  { store }: BackupServices,
  { summary, failback }: PartnerStatus,
  request: Request,
): Returning[] {
  const [byUid, named] = [vmidsByUid(store), vmidsIn(request.guests)];
  const granted = new Map(failback?.guests.map(({ uid, vmid }) => [uid, vmid]));
  const guests = summary.guests.flatMap(({ uid, vmid, lock }) => {
    if (uid === undefined || (named.size > 0 && !named.has(vmid))) return [];
    const here = byUid.get(uid);
    const mark = here === undefined ? undefined : standbyMarkOf(store, here);
    const isLocked =
      mark !== undefined && (!mark.isCopy || !!mark.job?.startsWith(jobIdOf(request.site, '')));
    const isWanted = failback
      ? granted.has(uid)
      : isLocked || (named.has(vmid) && (here === undefined || !lock));
    const node = here === undefined ? undefined : guestOwner(store, here)?.node;
    return isWanted ? { uid, vmid, formerVmid: granted.get(uid), node } : [];
  });
  const isBack = (vmid: number) =>
    summary.guests.some((guest) => guest.vmid === vmid && guest.lock && byUid.has(guest.uid ?? ''));
  const unknown = [...named].filter((vmid) => !guests.some((guest) => guest.vmid === vmid) && !isBack(vmid));
  if (unknown.length === 0) return guests;
  throw new ParameterError({
    guests: msg`[standby.notOffered] site '${request.site}' does not offer these guests for a failback: ${listOf(unknown)}`,
  });
}

/** A repeated failback succeeds, but one that has never had anything to do must not. */
function assertAllAreBack(
  { store }: BackupServices,
  { summary }: PartnerStatus,
  site: string,
  task: TaskContext,
): void {
  const byUid = vmidsByUid(store);
  if (summary.guests.some(({ uid = '', lock }) => lock === 'standby' && byUid.has(uid)))
    return void task.log(msg`[standby.nothingLeft] no guest is left to fail back`);
  throw notGranted(site);
}

const notGranted = (site: string): RyokanError =>
  new RyokanError(
    'state',
    msg`[standby.failbackNotGranted] site '${site}' offers no guests for a failback. Run 'ryokan site invite NAME --failback 1' there, and pass its code with --pairing-code`,
  );

/** Prefers the storage that is shared with the second site, because it already has most chunks. */
async function pointsFor({ store, storage, settings }: BackupServices, request: Request): Promise<string> {
  if (request.points !== undefined) return request.points;
  const usable = storage
    .configs()
    .filter((config) => isForNode(config, settings.node) && contentOf(config).includes('backup'))
    .filter((config) => !isOn(config.properties.disable));
  const shared = partnerNames(store).flatMap((name) => requirePartner(store, name).storages);
  const ofDefaultJob = jobs(store).flatMap(
    (job) => (isDefaultJob(job.id) && sectionValue(job, 'storage')) || [],
  );
  const deduplicating = usable.filter(isShareable).map((config) => config.storage);
  const preferred = [...shared, ...ofDefaultJob].filter((id) => deduplicating.includes(id));
  // A new installation has only the storage of its default job, which writes deduplicated backups there.
  for (const id of new Set([...preferred, ...deduplicating, ...ofDefaultJob])) {
    // A restored configuration may name storages that the fire has destroyed.
    const isOnline = await storage.list(id, { content: 'backup' }).then(
      () => true,
      () => false,
    );
    if (isOnline) return id;
  }
  return firstStorage;
}

async function failBackOn(services: BackupServices, node: string, request: Request, task: TaskContext) {
  const { 'pairing-code': _code, ...params } = request;
  const client = clusterClient(services, { user: task.user, signal: task.signal });
  task.log(msg`[standby.failbackOnNode] node '${node}' takes back its guests`);
  await client.waitForTask(
    await client.send(node, standbyFailback, { ...params, node, local: true }),
    task.warn,
  );
}

async function failBackHere(
  services: BackupServices,
  request: Request,
  status: PartnerStatus,
  guests: readonly Returning[],
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  const job = await prepareJob(services, request, status, guests, task);
  if (!job) return;
  const active = guestsOfJob(store, job).flatMap(
    ({ state, identity }) => (state === 'active' && identity.uid) || [],
  );
  const uids = guests.map(({ uid }) => uid);
  const away = uids.filter((uid) => !active.includes(uid));
  // With a fresh backup, the guests are stopped only for the changes that they make during its transfer.
  const heldBack = new HeldBack(task);
  const backUp = (group: readonly string[]) =>
    backUpAtSite(services, services.storage.config(job.source), group, task);
  const ready = status.failback ? await heldBack.together(away, backUp) : away;
  const returning = uids.filter((uid) => active.includes(uid) || ready.includes(uid));
  if (returning.length + active.length === 0) heldBack.assertNone();
  const params = { node: settings.node, id: job.id, start: request.start !== false };
  await runSwitch(services, job, params, task, { uids: returning, heldBack }).catch((error: unknown) =>
    heldBack.add(error),
  );
  heldBack.assertNone();
  await removeJobIfDone(services, job, task);
}

async function prepareJob(
  services: BackupServices,
  request: Request,
  status: PartnerStatus,
  guests: readonly Returning[],
  task: TaskContext,
): Promise<StandbyJobConfig | undefined> {
  const { store, settings, paths } = services;
  const { site, storage, bridge } = request;
  const id = jobIdOf(site, settings.node);
  const earlier = standbyJobsOf(store).find((job) => job.id === id);
  if (guests.length === 0 && !earlier) return undefined;
  // A guest that is already back is no longer offered, but may have yet to be started.
  const back = earlier ? guestsOfJob(store, earlier).filter(({ state }) => state === 'active') : [];
  const vmids = new Set([...guests.map(({ vmid }) => vmid), ...back.map(({ sourceVmid }) => sourceVmid)]);
  if (vmids.size === 0) return undefined;
  const shared = storagesOfSite({ store, paths }, site).find(({ properties }) =>
    status.storages.some((offered) => offered.storage === properties.datastore),
  );
  const source = shared?.storage ?? (guests.length === 0 ? earlier?.source : undefined);
  if (source === undefined) throw notGranted(site);
  const renumbered = guests.flatMap(({ vmid, formerVmid = vmid, node }) =>
    node === undefined && formerVmid !== vmid && !guestOwner(store, formerVmid)
      ? `${vmid}=${formerVmid}`
      : [],
  );
  const options = {
    ...{ source, storage, bridge, bwlimit: request.bwlimit, vmid: [...vmids].join(',') },
    points: request.points ?? earlier?.points ?? (await pointsFor(services, request)),
    'storage-map': request['storage-map'],
    'network-map': request['network-map'],
    'vmid-map': renumbered.join(',') || undefined,
    'allow-privileged': request['allow-privileged'],
  };
  await saveFailbackJob(services, id, options, { user: task.user, isRoot: task.user === rootUser });
  return requireStandbyJob(store, id);
}

/** The job stays while it has a guest that an earlier attempt has begun to bring back. */
async function removeJobIfDone(services: BackupServices, job: StandbyJobConfig, task: TaskContext) {
  const { store } = services;
  const guests = guestsOfJob(store, job);
  if (guests.some(({ state }) => state !== 'active')) return;
  const { failback, storages } = await statusOfSite(store, siteOfJob(services, job) ?? '', task.signal);
  await removeStandbyJob(services, job.id, task.user, task);
  // A record that stays is reported forever, and would lock the guest there after its next failover.
  for (const { key, identity } of guests) {
    const isKnownThere = failback
      ? !failback.guests.some(({ uid }) => uid === identity.uid)
      : storages.length === 0;
    if (isKnownThere && guestRecords.read(store, job.id, key)?.points.length === 0)
      await store.commit([], [{ path: guestRecords.path(job.id, key), text: null }], { author: task.user });
  }
}
