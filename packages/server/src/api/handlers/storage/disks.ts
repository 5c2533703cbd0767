/** Handlers for the node's physical disks and for the storages created on them. */

import { RyokanError } from '@ryokan/api/errors.ts';
import {
  disksMembers,
  disksReplace,
  disksReplacePlan,
} from '@ryokan/api/methods/storage/disk-replacement.ts';
import {
  disksDirectoryCreate,
  disksDirectoryList,
  disksDirectoryRemove,
  disksIndex,
  disksInitGpt,
  disksList,
  disksLvmCreate,
  disksLvmList,
  disksLvmRemove,
  disksSmart,
  disksThinCreate,
  disksThinList,
  disksThinRemove,
  disksWipe,
  disksZfsCreate,
  disksZfsList,
  disksZfsRead,
  disksZfsRemove,
} from '@ryokan/api/methods/storage/disks.ts';
import { proposedRetentionText } from '@ryokan/api/retention.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { reportConsequences } from '../../../config-store/dry-run.ts';
import { assertDeviceNotAttached } from '../../../guests/core/config/attached-devices.ts';
import { isLabNode } from '../../../host/node-settings.ts';
import type { Services } from '../../../node/services.ts';
import { initializeLun, requireLunAt } from '../../../procedures/san/initialize.ts';
import type { PropertyValues } from '../../../storage/core/config/definitions.ts';
import { createDefinition, removeFromNode } from '../../../storage/core/config/definitions.ts';
import type { StorageConfig } from '../../../storage/core/driver.ts';
import type { Disk } from '../../../storage/hardware/disks/disk.ts';
import { eraseLabDisk, isLabDisk, readLabDisks } from '../../../storage/hardware/disks/lab-disks.ts';
import { readMountUnits } from '../../../storage/hardware/disks/mount-unit.ts';
import { readPoolStatus } from '../../../storage/hardware/disks/pool-status.ts';
import {
  createDirectory,
  createPool,
  createThinPool,
  createVolumeGroup,
  initializeGpt,
  wipe,
} from '../../../storage/hardware/disks/prepare.ts';
import {
  diskLabel,
  readNodeDisks,
  requireEmptyDisk,
  requireIdle,
  requireIdleDisk,
  stableDiskPath,
} from '../../../storage/hardware/disks/read.ts';
import {
  removeDirectory,
  removePool,
  removeThinPool,
  removeVolumeGroup,
} from '../../../storage/hardware/disks/remove.ts';
import { listMembers } from '../../../storage/hardware/disks/replace/inventory.ts';
import { planReplacement, type ReplaceRequest } from '../../../storage/hardware/disks/replace/plan.ts';
import { replaceDisk } from '../../../storage/hardware/disks/replace/replace.ts';
import { thinPoolReport, volumeGroupTree, zfsPoolReport } from '../../../storage/hardware/disks/reports.ts';
import { readSmart, type SmartState } from '../../../storage/hardware/disks/smart.ts';
import { assertNoStoredData } from '../../../storage/hardware/disks/stored-data.ts';
import { zfs } from '../../../storage/tools/zfs.ts';
import {
  abandonedVolumes,
  datasetsOf,
  deleteAbandoned,
  imagesBelow,
  logicalVolumesOf,
  type VolumePool,
} from '../../../storage/trash/abandoned.ts';
import { describeEntry } from '../../../storage/trash/entries.ts';
import { emptyTrashOn, entriesBlocking } from '../../../storage/trash/trash.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { deadline } from '../../../util/deadline.ts';
import { storageDependents } from '../../consequences/dependents.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

export function diskHandlers(table: HandlerTable, services: Services): void {
  listHandlers(table, services);
  createHandlers(table, services);
  removeHandlers(table, services);
  replaceHandlers(table, services);
}

function listHandlers(table: HandlerTable, { settings }: Services): void {
  table.on(disksIndex, () => childrenOf(disksIndex, 'name'));

  table.on(disksList, async ({ 'include-partitions': partitions, skipsmart, type }) => {
    const disks = await readNodeDisks(settings);
    const fits = (disk: Disk) =>
      type === undefined || disk.used === undefined || (type === 'journal_disks' && mayHoldDatabase(disk));
    const shown = disks.filter((disk) => (partitions || !disk.parent) && fits(disk));
    return Promise.all(
      shown.map(async (disk) => {
        const isWhole = !disk.parent && disk.path.startsWith('/dev/');
        const link = isWhole ? await stableDiskPath(disk.path) : disk.path;
        const row = showDisk(disk, isWhole && !skipsmart ? await healthOf(disk.path) : undefined);
        return link === disk.path ? row : { ...row, by_id_link: link };
      }),
    );
  });

  table.on(disksSmart, async ({ disk, healthonly }) => {
    const { health, attributes, text, wearout } = await readSmart(disk);
    if (healthonly) return { health };
    const rows = attributes?.map((attribute) => ({
      id: String(attribute.id),
      name: attribute.name,
      value: attribute.value,
      normalized: attribute.value,
      worst: attribute.worst,
      threshold: attribute.thresh,
      fail: attribute.when_failed || '-',
      flags: attribute.flags.string,
      raw: attribute.raw.string,
    }));
    return {
      health,
      type: rows ? 'ata' : 'text',
      ...(rows ? { attributes: rows } : { text: text ?? '' }),
      ...(wearout === undefined ? {} : { wearout }),
    };
  });

  table.on(disksDirectoryList, () => readMountUnits());

  table.on(disksLvmList, () => volumeGroupTree());
  table.on(disksThinList, () => thinPoolReport());
  table.on(disksZfsList, () => zfsPoolReport());
  table.on(disksZfsRead, async ({ name }) => {
    // Without -p, error counts from 1024 are abbreviated, such as `1.2K`.
    const status = readPoolStatus(
      await zfs('zpool', ['status', '-P', '-p', name], deadline(20_000, 'fixed')),
    );
    return { ...status, children: [...status.children] };
  });
}

/** The database or log of an OSD can go into a new partition, or into the volume group of other OSDs. */
const mayHoldDatabase = ({ usage, gpt, parent }: Disk): boolean =>
  usage.length === 0 || (gpt && !parent) || usage.some((user) => user.startsWith('volume group ceph-'));

/** Ignores SMART errors, so that one disk cannot make the whole listing fail. */
const healthOf = (path: string): Promise<SmartState> => readSmart(path).catch(() => ({ health: 'UNKNOWN' }));

function showDisk({ path, kind, gpt, mounted, usage, osds, ...facts }: Disk, smart: SmartState | undefined) {
  return {
    ...facts,
    devpath: path,
    type: kind,
    ...(kind === 'partition' ? {} : { rpm: kind === 'ssd' || kind === 'nvme' ? 0 : -1 }),
    gpt: gpt ? (1 as const) : (0 as const),
    mounted: mounted ? (1 as const) : (0 as const),
    ...(usage.length > 0 ? { usage: usage.join(', ') } : {}),
    ...(smart ? { health: smart.health, wearout: smart.wearout ?? 'N/A' } : {}),
    osdid: osds[0] ?? -1,
    'osdid-list': osds.length > 0 ? [...osds] : null,
  };
}

/** A node of `./ryokan lab` sees the disks and pools of the host, which are not its own. */
function assertOwnsDisks({ settings }: Services): void {
  if (!isLabNode(settings)) return;
  throw new RyokanError(
    'unsupported',
    msg`[disk.labNode] node '${settings.node}' belongs to a test lab, so it does not wipe or format the disks of the host, or destroy their pools. Use the tools of the host`,
  );
}

/** Parameters for creating a storage on a disk. */
interface NewStorageParams {
  readonly name: string;
  readonly add_storage?: boolean;
}

function createHandlers(table: HandlerTable, services: Services): void {
  const assertAvailable = async (device: string) => {
    assertOwnsDisks(services);
    await assertDeviceNotAttached(services, device);
    await requireEmptyDisk(device);
  };
  const checkNewStorage = ({ name, add_storage: addStorage }: NewStorageParams, call: Call) => {
    if (!addStorage) return;
    call.authorize('/storage', ['Datastore.Allocate']);
    if (services.storage.configs().some(({ storage }) => storage === name))
      throw new RyokanError('exists', msg`[storage.exists] storage ID '${name}' already defined`);
  };
  const add = async (
    { name, add_storage: addStorage }: NewStorageParams,
    type: string,
    values: PropertyValues,
    task: TaskContext,
  ) => {
    // The disk is set up at this point. Keep it even if adding the storage definition fails.
    task.keep();
    if (!addStorage) return;
    const { store, paths, settings } = services;
    const context = { store, paths, node: settings.node, author: task.user };
    await createDefinition(context, type, name, { nodes: settings.node, ...values });
    task.log(msg`[disk.storageAdded] added storage '${name}'`);
  };

  table.onTask(disksInitGpt, {
    check: ({ disk }) => assertAvailable(disk),
    run: ({ disk, uuid }, task) => initializeGpt(disk, uuid, task),
  });

  const isOwnLabDisk = (path: string) => isLabNode(services.settings) && isLabDisk(path);
  table.onTask(disksWipe, {
    async check({ disk }) {
      if (isOwnLabDisk(disk)) return void requireIdle(readLabDisks(), disk);
      assertOwnsDisks(services);
      await assertDeviceNotAttached(services, disk);
      await requireIdleDisk(disk);
    },
    async run({ disk }, task) {
      if (!isOwnLabDisk(disk)) return wipe(disk, task);
      const label = diskLabel(requireIdle(readLabDisks(), disk));
      eraseLabDisk(disk);
      task.log(msg`[disk.wiped] wiped ${disk} (${label})`);
    },
  });

  table.onTask(disksDirectoryCreate, {
    async check(params, call) {
      checkNewStorage(params, call);
      await assertAvailable(params.device);
    },
    async run({ filesystem = 'ext4', ...params }, task) {
      const { path } = await createDirectory({ ...params, filesystem }, task);
      const backups = { deduplicate: true, 'prune-backups': proposedRetentionText };
      await add(params, 'dir', { path, is_mountpoint: 'yes', ...backups }, task);
    },
  });

  const isLun = (device: string) => device.startsWith('/dev/disk/by-id/');
  table.onTask(disksLvmCreate, {
    async check(params, call) {
      checkNewStorage(params, call);
      assertOwnsDisks(services);
      if (isLun(params.device)) requireLunAt(params.device);
      else await assertAvailable(params.device);
    },
    async run(params, task) {
      const { device, name } = params;
      if (isLun(device))
        await initializeLun(services, { wwid: requireLunAt(device).wwid, group: name }, task);
      else await createVolumeGroup(device, name, task);
      await add(
        params,
        'lvm',
        { vgname: name, ...(isLun(device) ? { shared: true, nodes: undefined } : {}) },
        task,
      );
    },
  });

  table.onTask(disksThinCreate, {
    async check(params, call) {
      checkNewStorage(params, call);
      await assertAvailable(params.device);
    },
    async run(params, task) {
      await createThinPool(params.device, params.name, task);
      await add(params, 'lvmthin', { vgname: params.name, thinpool: params.name }, task);
    },
  });

  table.onTask(disksZfsCreate, {
    async check(params, call) {
      checkNewStorage(params, call);
      for (const device of splitList(params.devices)) await assertAvailable(device);
    },
    async run({ devices, ashift = 12, compression = 'on', ...params }, task) {
      const draid = params['draid-config'];
      const disks = splitList(devices);
      await createPool({ ...params, devices: disks, draid, ashift, compression }, task);
      await add(params, 'zfspool', { pool: params.name, sparse: true }, task);
    },
  });
}

interface Cleanup {
  readonly 'cleanup-config'?: boolean;
  readonly 'cleanup-disks'?: boolean;
}

type Uses = (config: StorageConfig) => boolean;
type Named = { readonly name: string };

const mountPointOf = ({ name }: Named): string => `/mnt/pve/${name}`;
const inDirectory =
  (named: Named): Uses =>
  ({ type, properties }) =>
    type === 'dir' && properties.path === mountPointOf(named);
const inVolumeGroup =
  ({ name }: Named): Uses =>
  ({ properties }) =>
    properties.vgname === name;
const inThinPool =
  (pool: Named & { readonly 'volume-group': string }): Uses =>
  ({ properties }) =>
    properties.vgname === pool['volume-group'] && properties.thinpool === pool.name;
const inZfsPool =
  ({ name }: Named): Uses =>
  ({ type, properties: { pool = '' } }) =>
    type === 'zfspool' && (pool === name || pool.startsWith(`${name}/`));

function removeHandlers(table: HandlerTable, services: Services): void {
  const checkRemoval = ({ 'cleanup-config': config }: Cleanup, call: Call) => {
    if (config) call.authorize('/storage', ['Datastore.Allocate']);
    assertOwnsDisks(services);
  };
  const { store, paths, settings } = services;
  const removeStorages = (uses: Uses, author: string) =>
    removeFromNode(
      { store, paths, node: settings.node, author },
      uses,
      Object.keys(readMembers(store)?.nodes ?? {}),
    );
  const storageIds = (uses: Uses) =>
    services.storage
      .configs()
      .filter(uses)
      .map(({ storage }) => storage);
  const plan = async (cleanup: Cleanup, uses: Uses, call: Call, pool?: VolumePool) => {
    const abandoned = pool ? (await abandonedVolumes(services, pool)).keys() : [];
    for (const entry of new Set([...(await entriesBlocking(services, storageIds(uses))), ...abandoned]))
      reportConsequences([{ action: 'delete', kind: 'volume', id: entry.id, name: describeEntry(entry) }]);
    for (const { storage } of services.storage.configs().filter(uses))
      reportConsequences(storageDependents(store, storage, settings.node));
    if (cleanup['cleanup-config']) await removeStorages(uses, call.user);
  };
  const emptyTrash = async (uses: Uses, task: TaskContext, pool?: VolumePool) => {
    await emptyTrashOn(services, storageIds(uses), task);
    if (pool) await deleteAbandoned(services, pool, task);
  };
  const finish = async (cleanup: Cleanup, disks: readonly string[], uses: Uses, task: TaskContext) => {
    if (cleanup['cleanup-config']) {
      for (const storage of await removeStorages(uses, task.user))
        task.log(msg`[disk.storageRemoved] removed storage '${storage}'`);
    }
    if (!cleanup['cleanup-disks']) return;
    if (disks.length === 0)
      task.warn(msg`[disk.nothingWiped] No disk was wiped, because none is known to hold nothing else.`);
    for (const disk of disks) {
      await assertDeviceNotAttached(services, disk);
      await wipe(disk, task);
    }
  };

  table.onTask(disksDirectoryRemove, {
    check: checkRemoval,
    plan: (params, call) => plan(params, inDirectory(params), call, imagesBelow(mountPointOf(params))),
    async run(params, task) {
      await emptyTrash(inDirectory(params), task, imagesBelow(mountPointOf(params)));
      const disks = await removeDirectory(
        params.name,
        (point) => assertNoStoredData(services, point, params['cleanup-disks'] === true),
        task,
      );
      await finish(params, disks, inDirectory(params), task);
    },
  });

  table.onTask(disksLvmRemove, {
    check: checkRemoval,
    plan: (params, call) => plan(params, inVolumeGroup(params), call, logicalVolumesOf(params.name)),
    async run(params, task) {
      await emptyTrash(inVolumeGroup(params), task, logicalVolumesOf(params.name));
      const disks = await removeVolumeGroup(params.name, task);
      await finish(params, disks, inVolumeGroup(params), task);
    },
  });

  table.onTask(disksThinRemove, {
    check: checkRemoval,
    plan: (params, call) =>
      plan(params, inThinPool(params), call, logicalVolumesOf(params['volume-group'], params.name)),
    async run(params, task) {
      const { name, 'volume-group': group } = params;
      await emptyTrash(inThinPool(params), task, logicalVolumesOf(group, name));
      const disks = await removeThinPool(group, name, task);
      await finish(params, disks, inThinPool(params), task);
    },
  });

  table.onTask(disksZfsRemove, {
    check: checkRemoval,
    plan: (params, call) => plan(params, inZfsPool(params), call, datasetsOf(params.name)),
    async run(params, task) {
      await emptyTrash(inZfsPool(params), task, datasetsOf(params.name));
      const { name } = params;
      const disks = await removePool(name, (point) => assertNoStoredData(services, point, true), task);
      await finish(params, disks, inZfsPool(params), task);
    },
  });
}

function replaceHandlers(table: HandlerTable, services: Services): void {
  const { locks } = services;
  const checkedPlan = async (request: ReplaceRequest) => {
    assertOwnsDisks(services);
    await assertDeviceNotAttached(services, request.disk);
    return planReplacement(request);
  };
  table.on(disksMembers, () => listMembers());
  table.on(disksReplacePlan, async (request) => {
    const { steps, warnings } = await checkedPlan(request);
    return withTexts({ steps, warnings });
  });
  table.onTask(disksReplace, {
    check: async (request) => void (await checkedPlan(request)),
    run(request, task) {
      const waiting = { timeout: 30 * 60_000, signal: task.signal };
      return locks.with(`disk-${request.disk}`, () =>
        replaceDisk(request, task, (work) => locks.with('disk-replacement', work, waiting)),
      );
    },
  });
}
