/** Plans the adoption of the guests in a config.db. Changes nothing. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type {
  AdoptionNote,
  AdoptionSelection,
  GuestAdoptionPlan,
} from '@ryokan/api/methods/migration/adoption.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { leftoverJobReason } from '../../config-store/documents/replication-config.ts';
import { usedBeforeReason } from '../../config-store/documents/used-guest-ids.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { isUnprivileged } from '../../guests/lxc/ids.ts';
import { newestHardware } from '../../guests/qemu/command-line/hardware-version.ts';
import { isCloudInit } from '../../guests/qemu/drive-value.ts';
import type { VolumeInfo } from '../../storage/core/driver.ts';
import { ownName } from '../../storage/deletion/set-aside-records.ts';
import type { SourceNote } from '../assistant/source.ts';
import { hostResourcesOf } from '../conversion/host-resources.ts';
import { describeNote } from '../conversion/notes.ts';
import { assertOverridesMatch } from '../conversion/overrides.ts';
import { asWarning, startNotes } from '../conversion/start-check.ts';
import { standaloneFirewall } from '../pve/firewall.ts';
import { type ConfigDb, readConfigDb } from './config-db.ts';
import { convertOldConfig, note, volumeReferences } from './convert-config.ts';
import { assertAdoptable, imagePath } from './disk-checks.ts';
import { type OldGuest, oldGuests, parsePairs, presentVmids } from './old-guests.ts';
import { clusterMembers } from './old-hosts.ts';
import { type FoundStorage, findOldStorages, locationKeys, type OldStorage } from './old-storages.ts';

export interface PlannedVolume {
  readonly key: string;
  readonly oldVolid: string;
  readonly volid: string;
  readonly storage: FoundStorage;
  readonly info: VolumeInfo;
  /** The file name under the new VMID, if the volume must be renamed. */
  readonly renameTo: string | undefined;
}

export interface PlannedGuest {
  readonly old: OldGuest;
  readonly vmid: number;
  readonly state: GuestAdoptionPlan['guests'][number]['state'];
  readonly volumes: readonly PlannedVolume[];
  readonly notes: AdoptionNote[];
  /** The reasons why another host may be using the disks unnoticed. */
  readonly risks: readonly AnyText[];
}

export interface AdoptionPlan {
  readonly db: ConfigDb;
  readonly storages: ReadonlyMap<string, OldStorage>;
  readonly guests: readonly PlannedGuest[];
  /** The old hosts that could run the guests. */
  readonly hosts: string[];
  readonly risks: readonly AnyText[];
}

interface Context extends Pick<AdoptionPlan, 'db' | 'storages'> {
  readonly services: GuestServices;
  readonly selection: AdoptionSelection;
  readonly all: readonly OldGuest[];
  readonly present: ReadonlyMap<number, number>;
  readonly signal: AbortSignal;
  vmidOf(guest: OldGuest): number;
}

const storageOf = (volid: string): string => volid.slice(0, volid.indexOf(':'));

export async function planGuestAdoption(
  services: GuestServices,
  selection: AdoptionSelection,
  signal: AbortSignal,
): Promise<AdoptionPlan> {
  const db = await readConfigDb(selection.path, services.paths.run);
  const all = oldGuests(db, selection);
  const wanted = splitList(selection.vmids ?? '').map(Number);
  const unknown = wanted.find((vmid) => !all.some((guest) => guest.vmid === vmid));
  if (unknown !== undefined)
    throw new RyokanError('not-found', msg`[adopt.unknownGuest] the database has no guest ${unknown}`);
  const selected = all.filter(({ vmid }) => wanted.length === 0 || wanted.includes(vmid));
  assertOverridesMatch(
    selection,
    selected.map(({ vmid }) => String(vmid)),
  );
  const ids = new Set(selected.flatMap((guest) => [...volumeReferences(guest).keys()].map(storageOf)));
  const storages = await findOldStorages(services, db, ids, selection);
  const vmids = parsePairs(selection['vmid-map']);
  const present = presentVmids(services.store, all, vmids);
  const vmidOf = ({ vmid }: OldGuest) => present.get(vmid) ?? Number(vmids.get(String(vmid)) ?? vmid);
  const context = { services, selection, db, storages, all, present, signal, vmidOf };
  const guests: PlannedGuest[] = [];
  for (const guest of selected) guests.push(await planGuest(context, guest));
  const hosts = guests.filter(({ state }) => state !== 'present').flatMap((guest) => hostsOf(db, guest));
  const risks = new Map(guests.flatMap((guest) => guest.risks).map((risk) => [String(risk), risk]));
  return { db, storages, guests, hosts: [...new Set(hosts)].sort(), risks: [...risks.values()] };
}

const isReplicated = ({ files }: ConfigDb, { vmid }: OldGuest): boolean =>
  new RegExp(`^local: ${vmid}-`, 'm').test(files.get('replication.cfg') ?? '');

/** Since the database was last written, its cluster may have moved a guest to any node that has the disks. */
function hostsOf(db: ConfigDb, { old, volumes }: PlannedGuest): string[] {
  const isMovable =
    isReplicated(db, old) ||
    volumes.some(({ storage, info }) => storage.isShared && info.content === 'images');
  return [old.node, ...(isMovable ? clusterMembers(db).map(({ name }) => name) : [])];
}

async function planGuest(context: Context, old: OldGuest): Promise<PlannedGuest> {
  const vmid = context.vmidOf(old);
  const volumes: PlannedVolume[] = [];
  const notes: AdoptionNote[] = [];
  for (const [oldVolid, key] of volumeReferences(old)) {
    const volume = findVolume(context, old, key, oldVolid);
    if (volume) volumes.push(volume);
    else if (isCloudInit({ file: oldVolid }))
      notes.push(
        note(
          'warning',
          msg`[adopt.newCloudInit] '${oldVolid}' was not found. A new cloud-init drive replaces it.`,
          key,
        ),
      );
    else if (context.selection['skip-missing'] || /^[^:]+:iso\//.test(oldVolid))
      notes.push(note('omitted', msg`[adopt.volumeOmitted] '${oldVolid}' was not found.`, key));
    else
      notes.push(
        note(
          'blocker',
          msg`[adopt.volumeMissing] '${oldVolid}' was not found. Check the location of its storage, or leave it out with --skip-missing.`,
          key,
        ),
      );
  }
  if (context.present.has(old.vmid)) return { old, vmid, state: 'present', volumes, notes: [], risks: [] };
  const risks: AnyText[] = [];
  for (const volume of volumes.filter(({ info }) => info.content === 'images')) {
    try {
      await assertVolumeFree(context, old, volume);
      const risk = await volume.storage.riskOf(volume.info.name);
      if (risk) risks.push(risk);
    } catch (error) {
      context.signal.throwIfAborted();
      notes.push(note('blocker', textOf(error), volume.key));
    }
  }
  const volids = new Map(volumes.map(({ oldVolid, volid }) => [oldVolid, volid]));
  const converted = await convertOldConfig(context.services, old, volids);
  if (old.type === 'lxc' && converted.file.properties.rootfs === undefined)
    notes.push(note('blocker', msg`[adopt.noRoot] A container cannot be adopted without its root disk.`));
  const config = { ...(old.type === 'qemu' ? newestHardware : {}), ...converted.file.properties };
  const start = await startNotes(context.services, old.type, vmid, config);
  const changes = converted.notes.map((change) => withConfirmation(context, old, change));
  notes.push(
    ...vmidBlockers(context, old),
    ...[...old.notes, ...changes, ...start.map(asWarning)].map(describeNote),
    ...warnings(context.db, old),
  );
  const state = hasBlocker(notes) ? 'blocked' : hasBlocker(start) ? 'unstartable' : 'ready';
  return { old, vmid, state, volumes, notes, risks };
}

const hasBlocker = (notes: readonly Pick<SourceNote, 'level'>[]): boolean =>
  notes.some(({ level }) => level === 'blocker');

/** Nothing would keep the guest from starting without its data later, so the user decides now. */
function withConfirmation({ selection }: Context, { vmid }: OldGuest, change: SourceNote): SourceNote {
  if (!change.lacksData || selection['skip-missing']) return change;
  const entry = `${vmid}:${change.key}`;
  const message = msg`[adopt.lacksData] ${change.message} Attach it with --set ${entry}=VALUE, or confirm with --omit ${entry} or --skip-missing.`;
  return { ...change, level: 'blocker', message };
}

function findVolume(
  context: Context,
  old: OldGuest,
  key: string,
  oldVolid: string,
): PlannedVolume | undefined {
  const storage = context.storages.get(storageOf(oldVolid))?.found;
  const name = ownName(oldVolid.slice(oldVolid.indexOf(':') + 1));
  const owner = new RegExp(
    `^${old.vmid}(?=/)|(?<=(?:^|\\d/)(?:vm|subvol|base|basevol)-)${old.vmid}(?=-)`,
    'g',
  );
  const newName = name.replace(owner, String(context.vmidOf(old)));
  const find = (wanted: string) => storage?.volumes.find((volume) => ownName(volume.name) === wanted);
  // An interrupted adoption may have renamed the volume already.
  const info = find(name) ?? find(newName);
  if (!storage || !info) return undefined;
  const renameTo = ownName(info.name) === newName ? undefined : newName.split('/').at(-1);
  return { key, oldVolid, volid: formatVolumeId(storage.config.storage, info.name), storage, info, renameTo };
}

async function assertVolumeFree(context: Context, old: OldGuest, volume: PlannedVolume): Promise<void> {
  const { oldVolid, volid, storage, info, renameTo } = volume;
  const sharers = context.all.filter((other) => other !== old && volumeReferences(other).has(oldVolid));
  const allowed = sharers.map(({ vmid }) => context.present.get(vmid));
  const user = storage.usersOf(volid).find(({ vmid, isClone }) => !isClone && !allowed.includes(vmid));
  if (user)
    throw new RyokanError(
      'state',
      msg`[adopt.volumeTaken] '${volid}' belongs to guest ${user.vmid} of this cluster. Check the location of the old storage`,
    );
  if (renameTo !== undefined && (renameTo.startsWith('base') || sharers.length > 0))
    throw new RyokanError(
      'state',
      msg`[adopt.notRenamable] '${volid}' cannot be renamed, because other guests may depend on it. This guest must keep its VMID`,
    );
  if (storage.volumes.some(({ name }) => name.split('/').at(-1) === renameTo))
    throw new RyokanError('exists', vmidTaken(context, old));
  const path = imagePath(storage.driver, info);
  if (path !== undefined) await assertAdoptable(path, info.format, context.signal);
}

const vmidTaken = ({ vmidOf }: Context, old: OldGuest) =>
  msg`[adopt.vmidTaken] VMID ${vmidOf(old)} is in use. Choose another with --vmid-map ${old.vmid}=VMID.`;

function vmidBlockers(context: Context, old: OldGuest): AdoptionNote[] {
  const { store } = context.services;
  const vmid = context.vmidOf(old);
  const isTaken =
    guestOwner(store, vmid) !== undefined ||
    context.all.some((other) => other !== old && [other.vmid, context.vmidOf(other)].includes(vmid));
  const reason = isTaken
    ? vmidTaken(context, old)
    : (leftoverJobReason(store, vmid) ?? usedBeforeReason(store, vmid));
  return reason ? [note('blocker', reason)] : [];
}

export function firewallOf({ files }: ConfigDb, { vmid }: OldGuest) {
  const text = files.get(catalog.guestFirewall.path(vmid));
  return text === undefined ? undefined : standaloneFirewall(text, files.get('firewall/cluster.fw') ?? '');
}

function* warnings(db: ConfigDb, old: OldGuest): Iterable<AdoptionNote> {
  const { properties } = old.file;
  for (const { line, problem } of old.problems)
    yield note('omitted', msg`[adopt.invalidLine] Line ${line} of the configuration: ${problem}`);
  if (old.type === 'lxc' && !isUnprivileged(properties))
    yield note(
      'warning',
      msg`[adopt.privileged] The container is privileged. Start it only if you trust its contents.`,
    );
  const firewall = firewallOf(db, old);
  for (const { message, key } of firewall?.notes ?? []) yield note('warning', message, key);
  if (firewall)
    yield note(
      'warning',
      msg`[adopt.firewall] The firewall rules carry over. They apply only if the firewall of the datacenter is enabled.`,
    );
  if (isReplicated(db, old))
    yield note(
      'warning',
      msg`[adopt.replicated] The guest was replicated, so another host may have newer data. Its replication jobs do not carry over.`,
    );
}

export function describePlan({ db, storages, guests, hosts, risks }: AdoptionPlan): GuestAdoptionPlan {
  const noWal = msg`[adopt.noWal] There is no config.db-wal next to the database. If the old host has one, copy it too, or the latest changes are missing.`;
  return {
    time: db.time,
    hosts,
    risks: risks.map((risk) => note('warning', risk)),
    notes: db.hasWal ? [] : [note('warning', noWal)],
    storages: [...storages].map(([from, { found, problem }]) => ({
      from,
      ...(found && {
        storage: found.config.storage,
        location:
          found.config.properties[locationKeys.get(found.config.type) ?? 'server'] ?? found.config.type,
      }),
      new: found?.isNew ? 1 : 0,
      ...withTexts({ problem }),
    })),
    guests: guests.map(({ old, vmid, state, volumes, notes }) => ({
      from: old.vmid,
      vmid,
      type: old.type,
      name: old.file.properties.name ?? old.file.properties.hostname ?? '',
      host: old.node,
      state,
      volumes: volumes.map(({ key, volid, info }) => ({ key, volid, size: info.size })),
      resources: hostResourcesOf(old.type, old.file.properties),
      notes,
    })),
  };
}
