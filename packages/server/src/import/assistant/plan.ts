/** Checks an import without changing anything. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ImportGuestPlan, ImportTargets } from '@ryokan/api/methods/migration/import-assistant.ts';
import { type AnyText, joinSentences, msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import { assertPoolExists, setPool } from '../../access/pools.ts';
import { leftoverJobReason } from '../../config-store/documents/replication-config.ts';
import { usedBeforeReason } from '../../config-store/documents/used-guest-ids.ts';
import { runDryRun } from '../../config-store/dry-run.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { claimGuest, guestOwner, parseGuestPath, usedVmids } from '../../guests/core/guest-store.ts';
import { leftoverVolumes } from '../../guests/core/leftover-volumes.ts';
import { unusedVmid } from '../../guests/core/next-vmid.ts';
import { authorizeOnGuest } from '../../guests/core/permissions.ts';
import { hasQuotas } from '../../guests/core/quota/quotas.ts';
import { reserveConfig, reserveStart } from '../../guests/core/quota/reserve.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { documentProblems, parseDocument } from '../../network/firewall/document.ts';
import { clusterFirewall } from '../../network/firewall/documents.ts';
import { usableBytes } from '../../storage/copy/waiting-for-space.ts';
import { staysSparse } from '../../storage/core/volumes.ts';
import { withFreed } from '../../storage/trash/space.ts';
import { evictableBytes } from '../../storage/trash/trash.ts';
import { blocker, describeNote, noteText } from '../conversion/notes.ts';
import { assertOverridesMatch, overridesOf } from '../conversion/overrides.ts';
import { startNotes } from '../conversion/start-check.ts';
import { sourceInspector } from '../inspect/at-source.ts';
import { type HeldSpace, heldSpace, keptCopy } from './kept-copy.ts';
import { listEntries } from './queue.ts';
import type { ImportSource, SourceNote } from './source.ts';
import { mappedValue, type Translation, translate } from './translate.ts';

export interface PlanContext {
  readonly services: GuestServices;
  readonly caller: Caller;
  readonly source: ImportSource;
  readonly sourceId: string;
  readonly targets: ImportTargets;
  /** Whether the import starts the guest. By default, it does unless the original is off. */
  readonly starts?: boolean | undefined;
}

export interface Selection {
  readonly guest: readonly string[];
  readonly 'vmid-map'?: readonly string[] | undefined;
}

export interface GuestPlan extends Translation {
  readonly vmid: number;
  /** Bytes needed for each of `volumes`. */
  readonly needed: readonly number[];
  readonly bytesPerSecond: number;
  readonly isManual: boolean;
  /** A first copy exists, or the cutover makes one before the shutdown. */
  readonly hasFirstCopy: boolean;
}

/** A gigabit link, assumed unless the source has measured its speed. */
const assumedBytesPerSecond = 100e6;
const verifiedBytesPerSecond = 400e6;
const restartSeconds = 60;
/** The share of the data that is assumed to change between the first copy and the shutdown. */
const assumedChange = 0.02;

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export function assertNoBlocker({ name, notes }: Pick<Translation, 'name' | 'notes'>): void {
  const blockers = notes.filter(({ level }) => level === 'blocker').map(noteText);
  if (blockers.length > 0)
    throw new RyokanError(
      'state',
      msg`[assistant.blocked] '${name}' cannot be imported: ${joinSentences(blockers)}`,
    );
}

export function assertRisksAccepted(
  { name, notes }: GuestPlan,
  options: { readonly 'accept-risk'?: boolean },
): void {
  const risks = notes.filter(({ isRisk }) => isRisk).map(noteText);
  if (risks.length > 0 && !options['accept-risk'])
    throw new RyokanError(
      'state',
      msg`[assistant.risky] the import of '${name}' has a risk: ${joinSentences(risks)} Remove the cause, or queue the import with --accept-risk`,
    );
}

/** Throws if the cutover would start a guest without a folder, disk or device that it has at the source. */
export function assertDataComplete(
  { name, notes, power }: Translation,
  { start = power !== 'off', ...options }: { readonly start?: boolean; readonly 'accept-risk'?: boolean },
): void {
  const missing = notes.filter(({ lacksData }) => lacksData).map(noteText);
  if (missing.length > 0 && start && !options['accept-risk'])
    throw new RyokanError(
      'state',
      msg`[assistant.lacksData] '${name}' would start without some of its data: ${joinSentences(missing)} Copy the data with --copy, attach something of this node with --set, or confirm with --omit or --accept-risk`,
    );
}

export const isVmidFree = async ({ store, storage }: GuestServices, vmid: number): Promise<boolean> =>
  /^[1-9]\d{2,8}$/.test(String(vmid)) &&
  !(guestOwner(store, vmid) ?? leftoverJobReason(store, vmid) ?? usedBeforeReason(store, vmid)) &&
  (await leftoverVolumes(storage, vmid)).length === 0;

/** Returns the VMIDs that unfinished cutovers are going to use. */
export const queuedVmids = ({ paths }: GuestServices): number[] =>
  listEntries(paths).flatMap(({ action, state, vmid }) =>
    action === 'cutover' && state !== 'done' ? vmid : [],
  );

export const vmidTaken = (vmid: number): AnyText =>
  msg`[assistant.vmidTaken] the VMID ${vmid} is not free. Choose another one`;

export async function planImport(context: PlanContext, selection: Selection): Promise<GuestPlan[]> {
  const { services, source, targets } = context;
  // A wrong password fails here, instead of once for each guest.
  const listed = await source.list();
  const selected = [...new Set(selection.guest)].map((id) => {
    const guest = listed.find((candidate) => candidate.id === id);
    if (!guest)
      throw new RyokanError('not-found', msg`[assistant.noGuest] guest '${id}' does not exist at the source`);
    return { guest, fixed: Number(mappedValue(selection['vmid-map'], id)) || undefined };
  });
  assertOverridesMatch(targets, selection.guest);
  const wanted = selected.flatMap(({ guest, fixed }) => fixed ?? guest.vmid ?? []);
  const taken = queuedVmids(services);
  const reserved = new Map<string, number>();
  const plans: GuestPlan[] = [];
  const inspected = sourceInspector(source, services.paths.run);
  for (const { guest, fixed } of selected) {
    const kept = keptCopy(context, guest, fixed)?.vmid;
    const preferred =
      fixed ?? kept ?? (selected.some((other) => other.fixed === guest.vmid) ? 0 : (guest.vmid ?? 0));
    const isFree =
      preferred === kept || (!taken.includes(preferred) && (await isVmidFree(services, preferred)));
    const avoided = new Set([...usedVmids(services.store), ...taken, ...wanted]);
    const vmid = fixed ?? (isFree ? preferred : await unusedVmid(services, avoided));
    taken.push(vmid);
    const description = await source
      .describe(guest.id, overridesOf(targets, guest.id).copy)
      .catch((error: unknown) => ({ ...guest, config: {}, volumes: [], nics: [], notes: [refusal(error)] }));
    const translation = await inspected(await translate(services, description, targets));
    const plan = await checkGuest(context, translation, vmid, reserved);
    plans.push(fixed && !isFree ? { ...plan, notes: [...plan.notes, blocker(vmidTaken(vmid))] } : plan);
  }
  const unused = unusedMappingNotes(targets, selection, plans);
  return plans.map((plan, index) => (index === 0 ? { ...plan, notes: [...plan.notes, ...unused] } : plan));
}

/** A mistyped name would otherwise send the guest to the default storage, bridge or VMID without notice. */
function unusedMappingNotes(
  targets: ImportTargets,
  selection: Selection,
  plans: readonly GuestPlan[],
): SourceNote[] {
  const maps = [
    ['storage-map', targets['storage-map'], plans.flatMap(({ volumes }) => volumes.map(({ from }) => from))],
    ['network-map', targets['network-map'], plans.flatMap(({ nics }) => nics.map(({ from }) => from))],
    ['vmid-map', selection['vmid-map'], selection.guest],
  ] as const;
  return maps.flatMap(([key, pairs = [], names]) =>
    pairs
      .filter((pair) => names.every((name) => mappedValue([pair], name) === undefined))
      .map(
        (pair): SourceNote => ({
          level: 'warning',
          key,
          message: msg`[assistant.unusedMapping] The mapping '${pair}' matches nothing in the selected guests. Check its spelling.`,
        }),
      ),
  );
}

/** A broken connection says nothing about the guest, so it is not a blocker. */
function refusal(error: unknown, key?: string): SourceNote {
  if (error instanceof RyokanError && error.code === 'unavailable') throw error;
  return blocker(textOf(error), key);
}

/** `reserved` accumulates the space that the guests of one plan need, by storage. */
export async function checkGuest(
  context: PlanContext,
  guest: Translation,
  vmid: number,
  reserved = new Map<string, number>(),
): Promise<GuestPlan> {
  const { services, source } = context;
  const notes = [...guest.notes, ...firewallNotes(services, guest), ...twinNotes(services, guest)];
  const attempt = (check: () => Promise<unknown>, key?: string) =>
    check().catch((error: unknown) => notes.push(refusal(error, key)));
  const rates: number[] = [];
  await attempt(async () => notes.push(...(await source.checkPermissions(guest.id))));
  for (const { key } of guest.volumes)
    await attempt(async () => {
      const { bytesPerSecond, note } = await source.probe(guest.id, key);
      if (bytesPerSecond && Number.isFinite(bytesPerSecond)) rates.push(Math.ceil(bytesPerSecond));
      if (note) notes.push(note);
    }, key);
  await attempt(async () => authorizeImport(context, guest, vmid));
  await attempt(() => assertWithinQuota(context, guest, vmid));
  await attempt(async () => notes.push(...(await startNotes(services, guest.type, vmid, guest.config))));
  const needed = await checkSpace(services, guest, await heldSpace(context, guest, vmid), reserved, notes);
  const bytesPerSecond = rates.length > 0 ? Math.max(...rates) : assumedBytesPerSecond;
  const hasFirstCopy =
    keptCopy(context, guest, vmid) !== undefined ||
    (guest.power === 'on' && source.readsRunningGuests === true);
  return {
    ...guest,
    vmid,
    notes,
    needed,
    bytesPerSecond,
    hasFirstCopy,
    isManual: source.control === undefined,
  };
}

/** Requires the same privileges as creating and starting the guest by hand. */
export function authorizeImport(
  { services, caller, targets: { pool } }: PlanContext,
  guest: Translation,
  vmid: number,
): void {
  const { permissions } = guestDrivers[guest.type];
  const { meta: _meta, 'hardware-version': _version, lxc: _processLines, ...set } = guest.config;
  if (pool !== undefined) assertPoolExists(services.store, pool);
  permissions.authorizeCreate(
    services,
    caller,
    { vmid, pool },
    { set, delete: [], revert: [], force: false },
  );
  authorizeOnGuest(caller, { vmid, path: `/vms/${vmid}`, pool: pool && `/pool/${pool}` }, ['VM.PowerMgmt']);
  for (const { storage } of guest.snippets) caller.authorize(`/storage/${storage}`, ['Datastore.Allocate']);
}

export async function assertWithinQuota(
  context: PlanContext,
  guest: Translation,
  vmid: number,
): Promise<void> {
  const { services, caller, targets, starts = guest.power !== 'off' } = context;
  const { store, settings } = services;
  const { pool } = targets;
  if (pool === undefined || !hasQuotas(store)) return;
  const isKept = keptCopy(context, guest, vmid) !== undefined;
  // The plan reports a VMID that belongs to another guest.
  if (!isKept && guestOwner(store, vmid)) return;
  await runDryRun(store, async () => {
    if (isKept) await setPool(store, pool, vmid, caller.user);
    else await claimGuest(store, guest.type, settings.node, vmid, caller.user, 'create', pool);
    await reserveConfig(store, vmid, guest.config, { restarts: starts });
    if (starts && guest.config.template !== '1') await reserveStart(services, vmid);
  });
}

function firewallNotes({ store }: GuestServices, { firewall = '' }: Translation): SourceNote[] {
  const isEnabled = (text = '') => /^[ \t]*enable:[ \t]*[1-9]/m.test(text);
  const messages: AnyText[] = documentProblems(parseDocument(firewall)).map(({ text }) => text);
  if (isEnabled(firewall) && !isEnabled(store.get(clusterFirewall)?.text))
    messages.push(
      msg`[assistant.firewallOff] The guest's rules have no effect until you enable the datacenter firewall.`,
    );
  return messages.map((message) => ({ level: 'warning', key: 'firewall', message }));
}

/** Finds the guests with a MAC address or UUID from these keys. It omits reverted and unfinished imports and rehearsals. */
export function findTwins({ store }: GuestServices, { config }: Translation, keys: RegExp): number[] {
  const ids = Object.entries(config)
    .filter(([key]) => keys.test(key))
    .flatMap(([, text]) => text.toLowerCase().match(/(?:[\da-f]{2}:){5}[\da-f]{2}|uuid=[\da-f-]{36}/g) ?? []);
  return store.list('nodes/').flatMap(({ path, text }) => {
    const vmid = parseGuestPath(path)?.vmid;
    const current = (text.split(/^\[/m)[0] ?? '').toLowerCase();
    if (
      vmid === undefined ||
      /^(?:lock: (?:rollback|create)$|(?:host)?name: rehearsal-)/m.test(current) ||
      !ids.some((id) => current.includes(id))
    )
      return [];
    return [vmid];
  });
}

function twinNotes(services: GuestServices, guest: Translation): SourceNote[] {
  return findTwins(services, guest, /^(?:net\d+|smbios1)$/).map((vmid) => {
    const message = msg`[assistant.twin] Guest ${vmid} has the same MAC address or UUID, and may be an earlier import. The two must not run at the same time.`;
    return { level: 'warning', isRisk: true, message };
  });
}

/**
 * Returns the space that each volume needs. A shortage is a blocker only if it is certain. Otherwise it is a risk,
 * because the copy could fill the storage of other guests, and fail while the source is off.
 */
async function checkSpace(
  services: GuestServices,
  { volumes }: Translation,
  held: ReadonlyMap<string, HeldSpace>,
  reserved: Map<string, number>,
  notes: SourceNote[],
): Promise<number[]> {
  const needed = new Map(volumes.map((volume) => [volume, volume.size || (volume.used ?? 0)]));
  for (const storage of new Set(volumes.map((volume) => volume.storage))) {
    // The translation has already reported a storage that is missing or inactive.
    const driver = await services.storage.driver(storage).catch(() => undefined);
    if (!driver) continue;
    const isSparse = await staysSparse(driver, services.storage.config(storage));
    const own = volumes.filter((volume) => volume.storage === storage);
    let certain = 0;
    for (const volume of own) {
      const { key, size, used = size } = volume;
      const measure = isSparse || size === 0 ? 'used' : 'size';
      const bytes = Math.max(0, { size, used }[measure] - (held.get(key)?.[measure] ?? 0));
      needed.set(volume, bytes);
      // A fully allocated disk may consist mostly of zeros, and the size of a copy's data is only an estimate.
      if (isSparse ? used < size && !held.has(key) : size > 0) certain += bytes;
    }
    const total = (reserved.get(storage) ?? 0) + sum(own.map((volume) => needed.get(volume) ?? 0));
    reserved.set(storage, total);
    const status = withFreed(await driver.status(), evictableBytes(services, storage));
    const available = await usableBytes(services.storage, storage, status);
    if (total > available)
      notes.push({
        level: certain > available || available === 0 ? 'blocker' : 'warning',
        isRisk: true,
        message: msg`[assistant.noSpace] The import needs up to ${readableSize(total)} on the storage '${storage}', but only ${readableSize(Math.floor(available))} can be used.`,
      });
  }
  return [...needed.values()];
}

export function describePlan(plan: GuestPlan): ImportGuestPlan {
  const { id, name, type, power, vmid, volumes, nics, needed, notes, bytesPerSecond } = plan;
  const hidden = ['cipassword', ...volumes.map(({ key }) => key)];
  const dataBytes = sum(volumes.map(({ size, used }) => used ?? size));
  const changedBytes = dataBytes * (plan.hasFirstCopy ? assumedChange : 1);
  // The files of a running container are compared before its shutdown.
  const verifiedBytes = type === 'lxc' && power === 'on' ? changedBytes : dataBytes;
  return {
    ...{ guest: id, name, type, power, vmid, nics },
    ready: notes.some(({ level }) => level === 'blocker') ? 0 : 1,
    risky: notes.some(({ isRisk }) => isRisk) ? 1 : 0,
    incomplete: notes.some(({ lacksData }) => lacksData) ? 1 : 0,
    resources: plan.resources,
    manual: plan.isManual ? 1 : 0,
    config: Object.fromEntries(Object.entries(plan.config).filter(([key]) => !hidden.includes(key))),
    volumes: volumes.map(({ key, from, storage, size }, index) => ({
      key,
      from,
      storage: storage || undefined,
      size,
      needed: needed[index] ?? size,
    })),
    notes: notes.map(describeNote),
    needed: sum(needed),
    downtime: Math.ceil(
      restartSeconds + changedBytes / bytesPerSecond + verifiedBytes / verifiedBytesPerSecond,
    ),
    rate: bytesPerSecond,
  };
}
