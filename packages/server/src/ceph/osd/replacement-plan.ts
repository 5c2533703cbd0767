/** Decides which OSD replaces an old one, and in which order. Changes nothing. */
import { randomUUID } from 'node:crypto';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { CephServices } from '../ceph-services.ts';
import { CephCommandError, type CephOptions, cephAttempt, cephQuery } from '../command.ts';
import type { CephConf } from '../config/ceph-conf.ts';
import { readRules } from '../pools/read.ts';
import type { LocalOsd, OsdBackend, OsdRequest } from './backend.ts';
import { backendOf } from './backends.ts';
import { onOtherNode } from './destroy.ts';
import {
  type CrushTree,
  findByUuid,
  hostOf,
  luksKeyName,
  type OsdMap,
  readCrushTree,
  readOsdMap,
  requireOsd,
} from './osd-map.ts';
import { type Replacement, readReplacement } from './replacement-record.ts';
import { buildRequest, type OsdParams, resolveDevice } from './request.ts';
import type { OsdMetadata } from './tree.ts';

export type ReplaceParams = OsdParams & { readonly osdid: number };

export interface ReplacementPlan {
  readonly id: number;
  readonly record: Replacement;
  readonly request: OsdRequest;
  /** True if the new database or log fits only into the space of the old one. */
  readonly removesOldFirst: boolean;
}

interface State {
  readonly map: OsdMap;
  readonly tree: CrushTree;
  readonly local: readonly LocalOsd[];
}

const fastTypes = ['db', 'wal'] as const;

export async function planReplacement(
  services: CephServices,
  conf: CephConf,
  { osdid: id, ...given }: ReplaceParams,
  options?: CephOptions,
): Promise<ReplacementPlan> {
  const backend = backendOf(services);
  const [map, tree, local] = await Promise.all([readOsdMap(options), readCrushTree(options), backend.list()]);
  const base =
    findUnfinished(services, id, map) ??
    (await describeOldOsd(services, id, given, { map, tree, local }, options));
  const params = await withLastingPaths(backend, mergeParams(base.params, given), base.oldUuid);
  const created = findByUuid(map, base.newUuid);
  const isNewCreated = created !== undefined && created.up_from > 0;
  const newVolumes = local.find(({ uuid }) => uuid === base.newUuid);
  if (isNewCreated) await assertSameOsd(created.osd, base.params, params, newVolumes);
  // The disk of an earlier attempt may only be missing. If it returns, it must not share the UUID of the new OSD.
  const newUuid = created || newVolumes ? base.newUuid : randomUUID();
  const record = isNewCreated ? base : { ...base, params, newUuid };
  const request = await buildRequest(record.params, conf, options);
  const plan = { id, record, request, removesOldFirst: false };
  // The volumes of an interrupted attempt occupy the disk until the task discards them.
  if (isNewCreated || newVolumes) return plan;
  try {
    await backend.assertUsable(request);
    return plan;
  } catch (error) {
    if (!(error instanceof RyokanError && error.code === 'no-space')) throw error;
    await backend.assertUsable(request, record.oldUuid);
    return { ...plan, removesOldFirst: true };
  }
}

/** Ignores a record whose ID now belongs to an unrelated OSD. */
function findUnfinished({ store, settings }: CephServices, id: number, map: OsdMap): Replacement | undefined {
  const record = readReplacement(store, id);
  if (record?.node !== settings.node) return undefined;
  const current = map.osds.find(({ osd }) => osd === id);
  return !current || [record.oldUuid, record.newUuid].includes(current.uuid) ? record : undefined;
}

/** Only the parameters that describe the new OSD are stored. */
const mergeParams = (stored: OsdParams, given: OsdParams): OsdParams => ({
  dev: given.dev,
  db_dev: given.db_dev ?? stored.db_dev,
  db_dev_size: given.db_dev ? given.db_dev_size : stored.db_dev_size,
  wal_dev: given.wal_dev ?? stored.wal_dev,
  wal_dev_size: given.wal_dev ? given.wal_dev_size : stored.wal_dev_size,
  'crush-device-class': given['crush-device-class'] ?? stored['crush-device-class'],
  encrypted: given.encrypted ?? stored.encrypted,
});

async function withLastingPaths(backend: OsdBackend, params: OsdParams, oldUuid: string): Promise<OsdParams> {
  const dataDisk = await resolveDevice(params.dev);
  // Naming the data disk means "no separate disk", which must also apply to a retry with another data disk.
  const lasting = async (path: string | undefined) =>
    path && (await resolveDevice(path)) !== dataDisk ? backend.lastingPath(path, oldUuid) : undefined;
  return { ...params, db_dev: await lasting(params.db_dev), wal_dev: await lasting(params.wal_dev) };
}

/** Throws if a repeated call asks for another OSD than the one that the first call has created. */
async function assertSameOsd(
  id: number,
  stored: OsdParams,
  wanted: OsdParams,
  volumes: LocalOsd | undefined,
): Promise<void> {
  const disk = volumes?.devices.block ?? stored.dev;
  const isSameDisk = wanted.dev === stored.dev || (await resolveDevice(wanted.dev)) === disk;
  const differs = (key: keyof OsdParams) =>
    key === 'dev'
      ? !isSameDisk
      : (wanted[key] !== undefined || key.endsWith('_dev')) && wanted[key] !== stored[key];
  if (!(Object.keys(wanted) as (keyof OsdParams)[]).some(differs)) return;
  throw new RyokanError(
    'state',
    msg`[ceph.osdReplacementDiffers] this replacement has already created osd.${id} on ${disk}. To finish it, repeat it with that disk and no other options. To use another disk or other options, destroy that OSD first`,
  );
}

async function describeOldOsd(
  { settings }: CephServices,
  id: number,
  given: OsdParams,
  { map, tree, local }: State,
  options: CephOptions | undefined,
): Promise<Replacement> {
  const { uuid } = requireOsd(map, id);
  const old = local.find((osd) => osd.uuid === uuid);
  const host = hostOf(tree, id)?.name;
  if (!old && host !== settings.node) throw onOtherNode(id, host ?? '?');
  // The monitors know the layout and store the key, even if the disks are unreadable.
  const [metadata, encrypted] = await Promise.all([
    cephQuery<OsdMetadata[]>(['osd', 'metadata'], options),
    isEncrypted(uuid, options),
  ]);
  const reported = metadata.find((entry) => entry.id === id);
  for (const type of fastTypes) {
    const hadVolume = reported?.[`bluefs_dedicated_${type}`] === '1';
    if (!hadVolume || old?.devices[type] || given[`${type}_dev`]) continue;
    throw new ParameterError({
      [`${type}_dev`]: msg`[ceph.osdFastDeviceMissing] osd.${id} used a separate disk for this, but its volume was not found. Name a disk for it, or name ${given.dev} to do without a separate disk`,
    });
  }
  const node = tree.nodes.find((entry) => entry.id === id);
  const isDetected = node?.device_class === reported?.default_device_class;
  // A detected class describes the old disk. But if a rule selects it, the data can only move to an OSD of that class.
  const keepsClass = node?.device_class && (!isDetected || (await isClassInRule(node.device_class, options)));
  const params = {
    dev: '',
    db_dev: old?.devices.db,
    db_dev_size: inGib(old?.sizesBytes?.db),
    wal_dev: old?.devices.wal,
    wal_dev_size: inGib(old?.sizesBytes?.wal),
    'crush-device-class': keepsClass ? node?.device_class : undefined,
    encrypted,
  };
  return { node: settings.node, oldUuid: uuid, oldWeight: node?.crush_weight, newUuid: randomUUID(), params };
}

const isClassInRule = async (deviceClass: string, options?: CephOptions): Promise<boolean> =>
  (await readRules(options)).some(({ steps }) =>
    steps.some(({ item_name }) => item_name?.endsWith(`~${deviceClass}`)),
  );

const inGib = (bytes: number | undefined) => (bytes === undefined ? undefined : bytes / 2 ** 30);

async function isEncrypted(uuid: string, options?: CephOptions): Promise<boolean> {
  const args = ['config-key', 'exists', luksKeyName(uuid)];
  const result = await cephAttempt(args, options);
  const notFound = 2;
  if (result.code !== 0 && result.code !== notFound) throw new CephCommandError(args, result);
  return result.code === 0;
}
