/** Handlers for storage definitions and status. */

import { ParameterError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  nodeStorageAcceptDisk,
  nodeStorageIdentity,
  nodeStorageIndex,
  nodeStorageList,
  nodeStorageStatus,
  storageCreate,
  storageDelete,
  storageList,
  storageRead,
  storageUpdate,
} from '@ryokan/api/methods/storage/storage.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { broadContentType } from '@ryokan/api/schema/storage-types.ts';
import { msg } from '@ryokan/api/text.ts';
import { backupTargets } from '../../../backup/check/health/job-storages.ts';
import { placeDefaultJob } from '../../../backup/take/default-job-storage.ts';
import { managedLogin, renewedLogin } from '../../../ceph/pools/storages.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { isInDryRun, skipInDryRun } from '../../../config-store/dry-run.ts';
import { assertDeviceNotAttached } from '../../../guests/core/config/attached-devices.ts';
import type { Services } from '../../../node/services.ts';
import { acceptDisk, assertFolderStorage } from '../../../storage/core/activation/accept-disk.ts';
import { mountPointDefault } from '../../../storage/core/activation/mount-point.ts';
import { PageQueries } from '../../../storage/core/activation/page-queries.ts';
import {
  createDefinition,
  type DefinitionContext,
  listDefinitions,
  removeDefinition,
  showDefinition,
  updateDefinition,
} from '../../../storage/core/config/definitions.ts';
import { backendId, isForNode } from '../../../storage/core/config/storage-config.ts';
import type { StorageCapabilities } from '../../../storage/core/driver.ts';
import type { StorageSummary } from '../../../storage/core/manager.ts';
import { keyFileFor } from '../../../storage/datastore/data-key.ts';
import { ensureVolumeGroupOnLun } from '../../../storage/hardware/disks/group-on-lun.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

export function storageHandlers(table: HandlerTable, services: Services): void {
  definitionHandlers(table, services);
  stateHandlers(table, services);
}

const maySee = (call: Call, storage: string): boolean =>
  call.can(`/storage/${storage}`, ['Datastore.Audit', 'Datastore.AllocateSpace'], true);

function definitionHandlers(table: HandlerTable, services: Services): void {
  const contextOf = (call: Call): DefinitionContext => ({
    store: services.store,
    node: services.settings.node,
    paths: services.paths,
    author: call.user,
  });

  table.on(storageList, ({ type }, call) => {
    const { definitions, digest } = listDefinitions(services);
    return definitions
      .filter((config) => (type === undefined || config.type === type) && maySee(call, config.storage))
      .map((config) => showDefinition(config, digest));
  });

  table.on(storageRead, ({ storage }) => {
    const { digest } = listDefinitions(services);
    return showDefinition(services.storage.config(storage), digest);
  });

  table.on(storageCreate, async ({ type, storage, ...given }, call) => {
    const { values, shown } = withKeyFile(given);
    const { base, vgname } = given;
    const login = await managedLogin(services, type, values);
    const isClustered = readMembers(services.store) !== undefined;
    const mount = await mountPointDefault(type, given, { node: services.settings.node, isClustered });
    await createDefinition(contextOf(call), type, storage, { ...values, ...login, ...mount }, async () => {
      if (type === 'lvm' && base !== undefined && vgname !== undefined)
        await ensureVolumeGroupOnLun(services.storage, base, vgname, (device) =>
          assertDeviceNotAttached(services, device),
        );
    });
    // The daemon follows every change of the storages, but the caller should see the result at once.
    if (!isInDryRun()) await placeDefaultJob(services);
    return { storage, type, ...shown };
  });

  table.on(storageUpdate, async ({ storage, delete: remove = '', digest, ...given }, call) => {
    const { values, shown } = withKeyFile(given);
    const removed = splitList(remove);
    const login = await renewedLogin(services, storage, values, removed);
    const change = { values: { ...values, ...login }, remove: removed, digest };
    const { type } = await updateDefinition(contextOf(call), storage, change);
    if (!isInDryRun()) await placeDefaultJob(services);
    return { storage, type, ...shown };
  });

  table.on(storageDelete, async ({ storage, digest }, call) => {
    await removeDefinition(contextOf(call), storage, digest);
    return null;
  });
}

/**
 * Resolves the `encryption-key` option and includes the key in the response. This is the only time that the
 * key is shown, and backups cannot be read without it.
 */
function withKeyFile<Values extends { readonly 'encryption-key'?: string | undefined }>(
  values: Values,
): { readonly values: Values; readonly shown: object } {
  const { 'encryption-key': wanted } = values;
  if (!wanted) return { values, shown: {} };
  const key = keyFileFor(wanted);
  return { values: { ...values, 'encryption-key': key }, shown: { config: { 'encryption-key': key } } };
}

/** The CSI driver matches this text and the status 400. */
const noSuchStorage = () => new ParameterError({ storage: msg`[storage.noSuchStorage] No such storage.` });

function stateHandlers(table: HandlerTable, services: Services): void {
  const { storage: manager } = services;
  const { node } = services.settings;
  const pages = new PageQueries(manager);
  const assertDefined = (storage: string) => {
    if (!listDefinitions(services).definitions.some((config) => config.storage === storage))
      throw noSuchStorage();
  };

  table.on(nodeStorageList, async (params, call) => {
    const { storage, content, enabled, format } = params;
    const target = params.target === 'localhost' ? node : params.target;
    const wanted = content === undefined ? undefined : splitList(content).map(broadContentType);
    const configs = manager
      .configs()
      .filter((config) => storage === undefined || config.storage === storage)
      .filter((config) => target === undefined || isForNode(config, target))
      .filter((config) => maySee(call, config.storage));
    // Report a missing storage only to callers with permission on it, so that others cannot learn whether it
    // exists.
    if (storage !== undefined && configs.length === 0 && maySee(call, storage)) assertDefined(storage);
    const summaries = await Promise.all(configs.map((config) => pages.summaryInList(config.storage)));
    const fits = (summary: StorageSummary) =>
      (!wanted || wanted.some((type) => (summary.content as readonly string[]).includes(type))) &&
      (!enabled || summary.enabled) &&
      (target === undefined || target === node || summary.shared);
    const targets = backupTargets(services.store);
    return Promise.all(
      summaries.filter(fits).map(async (summary) => ({
        storage: summary.config.storage,
        ...showState(summary),
        ...(summary.total > 0 ? { used_fraction: summary.used / summary.total } : {}),
        ...(targets.has(summary.config.storage) ? { 'backup-target': 1 as const } : {}),
        ...(format ? await formatsOf(summary) : {}),
      })),
    );
  });

  const formatsOf = async ({ config, active }: StorageSummary) => {
    if (!active) return {};
    const { imageFormats } = (await manager.driver(config.storage)).capabilities;
    const first = imageFormats[0];
    const supported = Object.fromEntries(imageFormats.map((format) => [format, 1 as const]));
    const formats = first
      ? { formats: { default: first, supported: [...imageFormats] }, format: [supported, first] }
      : {};
    return { ...formats, select_existing: 0 as const };
  };

  table.on(nodeStorageIndex, ({ storage }) => {
    manager.config(storage);
    return childrenOf(nodeStorageIndex, 'subdir');
  });

  table.on(nodeStorageStatus, async ({ storage }) => {
    assertDefined(storage);
    const summary = await pages.summary(storage);
    if (!isForNode(summary.config, node)) return showState({ ...summary, enabled: false });
    if (!summary.active) return showState(summary);
    const { provisioned, metadata, nearlyFull } = summary;
    return {
      ...showState(summary),
      ...(provisioned === undefined ? {} : { provisioned }),
      ...(metadata === undefined ? {} : { metadata }),
      ...(nearlyFull ? { 'nearly-full': 1 as const } : {}),
      features: featuresOf((await manager.driver(storage)).capabilities),
    };
  });

  table.on(
    nodeStorageAcceptDisk,
    async ({ storage }) => {
      await acceptDisk(services, storage);
      return null;
    },
    {
      plan: ({ storage }) => {
        assertFolderStorage(manager.config(storage));
        skipInDryRun(`uses the file system that is now at the path of '${storage}'`);
      },
    },
  );

  table.on(nodeStorageIdentity, ({ storage }) => {
    const config = manager.config(storage);
    return { id: backendId(config, services.settings.node), type: config.type };
  });
}

/** Returns the features that the storage supports for disks in its default format. */
function featuresOf({ imageFormats, snapshot, linkedClone, thin, shared }: StorageCapabilities) {
  const [format] = imageFormats;
  const offers = {
    snapshots: format !== undefined && snapshot.includes(format),
    clones: format !== undefined && linkedClone.includes(format),
    thin,
    shared,
  };
  return (['snapshots', 'clones', 'thin', 'shared'] as const).filter((feature) => offers[feature]);
}

function showState(summary: StorageSummary): ResultOf<typeof nodeStorageStatus> {
  return {
    type: summary.config.type,
    content: summary.content.join(','),
    active: summary.active ? 1 : 0,
    enabled: summary.enabled ? 1 : 0,
    shared: summary.shared ? 1 : 0,
    total: summary.total,
    used: summary.used,
    avail: summary.available,
  };
}
