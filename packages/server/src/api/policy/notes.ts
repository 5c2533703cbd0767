/**
 * Points out settings that a call has saved although they cannot work. The notes are sent next to `data`. They
 * are never task warnings, which clients such as Terraform treat as a failure.
 */

import { availableParallelism, totalmem } from 'node:os';
import type { Method } from '@ryokan/api/method.ts';
import { backupJobCreate, backupJobUpdate } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { presetCreate } from '@ryokan/api/methods/cluster/notification-extensions.ts';
import { matchers } from '@ryokan/api/methods/cluster/notifications.ts';
import { snapshotJobCreate, snapshotJobUpdate } from '@ryokan/api/methods/guests/snapshot-jobs.ts';
import { lxcConfigSet, lxcCreate } from '@ryokan/api/methods/lxc/lxc.ts';
import { replicationCreate } from '@ryokan/api/methods/migration/replication.ts';
import { qemuConfigSet, qemuConfigSetAsync, qemuCreate } from '@ryokan/api/methods/qemu/qemu.ts';
import { windowsDiskNotes } from '@ryokan/api/methods/qemu/windows-advice.ts';
import { calendarEventProblem, nextEvent, parseCalendarEvent } from '@ryokan/api/schema/calendar-event.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { startObstacles } from '@ryokan/api/start-obstacles.ts';
import { msg, type Text, withTexts } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import { selectionIn } from '../../backup/core/job-selection.ts';
import { type GuestType, guestOwner, tryReadGuest } from '../../guests/core/guest-store.ts';
import { loadGuest } from '../../guests/guest.ts';
import { addressConflict } from '../../guests/network/address-conflicts.ts';
import { netDevicesOf } from '../../guests/network/net-devices.ts';
import { isBridge } from '../../network/bridge.ts';
import { isOvsBridge } from '../../network/open-vswitch.ts';
import type { Services } from '../../node/services.ts';
import { requireSection } from '../../notifications/config.ts';
import { subscriptionNotes } from '../../notifications/edit.ts';
import { ruleProblems } from '../../notifications/impossible-rules.ts';
import { selectedGuests } from '../../owned-jobs/jobs.ts';
import { jobKinds, powerKind } from '../../owned-jobs/kinds.ts';
import { powerJobProblems } from '../../owned-jobs/power.ts';
import { vmidOfJob } from '../../replication/job-changes.ts';
import { hasReplicableVolumes, noVolumesText } from '../../replication/source/volumes.ts';
import { guestsOfJob, snapshotJobSection } from '../../snapshot-jobs/jobs.ts';
import { snapshotLimitsOf } from '../../snapshot-jobs/limits.ts';
import { isOn } from '../../storage/core/config/storage-config.ts';
import { jobs, requireJob } from '../../tasks/jobs/jobs.ts';
import { PictureReply, Reply, SerializedReply } from '../handler-table.ts';

type Viewer = Pick<Caller, 'can'>;
type Params = Readonly<Record<string, unknown>>;

const guestTypes: ReadonlyMap<string, GuestType> = new Map([
  ...[qemuCreate, qemuConfigSet, qemuConfigSetAsync].map(({ id }) => [id, 'qemu'] as const),
  ...[lxcCreate, lxcConfigSet].map(({ id }) => [id, 'lxc'] as const),
]);

const guestJobTypes: ReadonlyMap<string, string> = new Map([
  ...[snapshotJobCreate, snapshotJobUpdate].map(({ id }) => [id, snapshotJobSection] as const),
  ...jobKinds.flatMap(({ type, create, update }) => [create, update].map(({ id }) => [id, type] as const)),
]);

/** Adds the notes on a successful call to its result. */
export function withNotes(
  services: Services,
  method: Method,
  params: Params,
  result: unknown,
  caller: Viewer = { can: () => false },
): unknown {
  if (method.verb !== 'POST' && method.verb !== 'PUT') return result;
  if (result instanceof SerializedReply || result instanceof PictureReply) return result;
  let notes: Text[] = [];
  try {
    notes = [
      ...guestNotes(services, method, params, caller),
      ...(method.id === qemuCreate.id ? windowsDiskNotes(params) : []),
      ...nodeNotes(services, method, params),
      ...jobNotes(services, method, params),
      ...guestJobNotes(services, method, params),
      ...replicationNotes(services, method, params),
      ...(method.id === presetCreate.id && params.subscribe !== false
        ? subscriptionNotes(services.store, String(params.name))
        : []),
      ...(method.id === matchers.create.id || method.id === matchers.update.id
        ? ruleProblems(requireSection(services.store, 'matcher', String(params.name)))
        : []),
    ];
  } catch (error) {
    // The change is saved, so the call must still succeed.
    services.log.warn({ err: error, method: method.id }, 'failed to check the saved settings');
  }
  if (notes.length === 0) return result;
  const { data, extra, headers } = result instanceof Reply ? result : new Reply(result);
  const added = withTexts({ notes });
  return new Reply(
    data,
    { ...extra, ...added, texts: { ...(extra.texts as object), ...added.texts } },
    headers,
  );
}

function guestNotes(services: Services, method: Method, params: Params, caller: Viewer): Text[] {
  const type = guestTypes.get(method.id);
  // The config of a restored guest is not known yet.
  if (!type || params.archive !== undefined || params.restore) return [];
  const file = tryReadGuest(services, type, Number(params.vmid))?.file;
  const stored = Object.entries({ ...file?.properties, ...file?.pending.properties });
  const config = Object.fromEntries(stored.filter(([key]) => !(key in (file?.pending.delete ?? {}))));
  const obstacles = startObstacles(type, config, params, {
    cpus: availableParallelism(),
    memoryMib: Math.floor(totalmem() / 1024 ** 2),
    hasBridge: (name) => isBridge(name) || isOvsBridge(name),
  });
  // A task has not saved the parameters yet.
  const given = Object.entries(params).map(([key, value]) => [key, String(value)]);
  const saved: Record<string, string> = { ...config, ...Object.fromEntries(given) };
  const gatewaysOf = (key: string) =>
    [saved[key], saved[key.replace('net', 'ipconfig')]].join().match(/(?<=\bgw6?=)[^,]+/g) ?? [];
  const conflicts = netDevicesOf(saved)
    .filter(({ key }) => key in params || key.replace('net', 'ipconfig') in params)
    .flatMap(({ key, bridge, tag, addresses }) =>
      addresses.flatMap(
        (address) =>
          (bridge &&
            addressConflict(services, caller, {
              vmid: Number(params.vmid),
              bridge,
              tag,
              address,
              gateways: gatewaysOf(key),
            })) ||
          [],
      ),
    );
  return [...obstacles, ...conflicts];
}

/** A setting may name an unknown node, because the node may join later. */
function nodeNotes({ membership, settings }: Services, method: Method, params: Params): Text[] {
  if (method.task) return [];
  const known = [settings.node, 'localhost', ...Object.keys(membership.members?.nodes ?? {})];
  return ['node', 'nodes']
    .filter((key) => !method.path.includes(`{${key}}`))
    .filter((key) => String(method.params.properties[key]?.format).startsWith('pve-node'))
    .flatMap((key) => splitList(String(params[key] ?? '')))
    .filter((name) => !known.includes(name))
    .map((name) => msg`[node.notMember] There is no node '${name}'. Check the name with 'pvesh get /nodes'`);
}

function guestJobNotes(services: Services, method: Method, params: Params): Text[] {
  const { store } = services;
  const type = guestJobTypes.get(method.id);
  if (!type) return [];
  const job = requireJob(store, type, String(params.id));
  const guests = type === snapshotJobSection ? guestsOfJob(store, job) : selectedGuests(store, job);
  if (guests.length === 0) return [msg`[snapshot.noGuests] the job selects no guest`];
  if (type === powerKind.type) return powerJobProblems(store, job);
  return type === snapshotJobSection ? snapshotLimitsOf(services, guests).map(({ text }) => text) : [];
}

function replicationNotes(services: Services, method: Method, params: Params): Text[] {
  if (method.id !== replicationCreate.id) return [];
  const guest = loadGuest(services, vmidOfJob(String(params.id)));
  return hasReplicableVolumes(services, guest) ? [] : [noVolumesText(guest.vmid)];
}

function* jobNotes({ store, storage }: Services, method: Method, params: Params): Iterable<Text> {
  const { schedule } = params;
  const isEvent = typeof schedule === 'string' && calendarEventProblem(schedule) === undefined;
  if (isEvent && nextEvent(parseCalendarEvent(schedule), Date.now()) === undefined)
    yield msg`[job.neverRuns] The schedule '${schedule}' matches no time in the future, so the job never runs`;
  if (method.id !== backupJobCreate.id && method.id !== backupJobUpdate.id) return;
  const target = params.storage;
  if (storage.configs().some((config) => config.storage === target && isOn(config.properties.disable)))
    yield msg`[job.storageDisabled] Storage '${String(target)}' is disabled, so the job fails until you enable it`;
  // An update that changes only the guests or only the node is checked against the rest of the saved job.
  const isChanged = params.vmid !== undefined || params.node !== undefined;
  const saved = isChanged ? jobs(store).find(({ id }) => id === params.id) : undefined;
  const { node, vmid: vmids } = saved ? selectionIn(saved) : params;
  for (const vmid of splitList(String(vmids ?? ''))) {
    const owner = guestOwner(store, Number(vmid));
    if (!owner) yield msg`[job.unknownGuest] Guest ${vmid} does not exist, so the job cannot back it up`;
    else if (typeof node === 'string' && node !== 'localhost' && owner.node !== node)
      yield msg`[job.guestElsewhere] Guest ${vmid} is on node '${owner.node}', so the job for node '${node}' does not back it up`;
  }
}
