/** The health of this node's paths. It comes from sysfs and multipathd, which respond while LVM hangs. */
import { textOf } from '@ryokan/api/errors.ts';
import type { SanLun, SanReport } from '@ryokan/api/methods/storage/san.ts';
import { type AnyText, withTexts } from '@ryokan/api/text.ts';
import { applyErrorOf } from './apply.ts';
import {
  consumerOf,
  enabledStorages,
  isVolumeOf,
  providerOf,
  type SanContext,
  wantedWwids,
  wwidIn,
} from './configured.ts';
import { readInitiator } from './initiator.ts';
import { entriesOfNode } from './multipath-config.ts';
import { type CheckedPath, readCheckedPaths } from './multipathd.ts';
import { nvmePortalsOf } from './nvme.ts';
import { displayNameOf, hasUsablePath, readSanDevices, type SanDevice } from './topology.ts';

type LunHealth = SanReport['luns'][number];

export interface AssessedLun {
  readonly lun: SanDevice;
  readonly health: LunHealth;
  readonly multipath: SanLun['multipath'];
  readonly pathList: SanLun['path-list'];
}

/** The most paths that each multipath device has had. The kernel removes a dead path, which is not a recovery. */
const mostPaths = new Map<string, number>();

export async function assessLuns(context: SanContext, root = '/') {
  const luns = readSanDevices(root);
  let checked: ReadonlyMap<string, CheckedPath> | undefined;
  let error: AnyText | undefined;
  try {
    if (luns.some(({ multipath }) => multipath === 'map')) checked = await readCheckedPaths();
  } catch (cause) {
    error = textOf(cause);
  }
  return { error, assessed: luns.map((lun) => assess(context, lun, checked, root)) };
}

function assess(
  context: SanContext,
  lun: SanDevice,
  checked: ReadonlyMap<string, CheckedPath> | undefined,
  root: string,
): AssessedLun {
  const { wwid, size, paths } = lun;
  const storages = enabledStorages(context);
  const provider = providerOf(storages, lun);
  const entry = entriesOfNode(context.store, context.settings.node).find((other) => other.wwid === wwid);
  const isMap = lun.multipath === 'map';
  const pathList = paths.map(
    ({ device, isUsable, isStandby, anaState, portal }): SanLun['path-list'][number] => {
      const check = checked?.get(device);
      return {
        device,
        state: (isUsable || isStandby) && (!isMap || !checked || check?.isUsable) ? 'active' : 'failed',
        'checker-state': check?.checker,
        'ana-state': anaState,
        'host-wwpn': check?.hostWwpn,
        'target-wwpn': check?.targetWwpn,
        address: portal,
      };
    },
  );
  if (isMap) mostPaths.set(wwid, Math.max(paths.length, mostPaths.get(wwid) ?? 0));
  const expected =
    entry?.['paths-expected'] ?? (nvmePortalsOf(provider?.properties.portals).length || mostPaths.get(wwid));
  const active = pathList.filter(({ state }) => state === 'active').length;
  const multipath = multipathKind(lun, wantedWwids(context, [lun]).includes(wwid), entry !== undefined);
  const stateOf = (): LunHealth['state'] => {
    if (active === 0 || !hasUsablePath(lun)) return 'failed';
    if (multipath === 'pending') return 'missing';
    if (active < Math.max(paths.length, expected ?? 0)) return 'degraded';
    return isMap && !checked ? 'unknown' : 'optimal';
  };
  const health: LunHealth = {
    wwid,
    native: multipath === 'native' ? 1 : 0,
    state: stateOf(),
    name: displayNameOf(lun.device, root),
    size,
    'paths-active': active,
    'paths-total': paths.length,
    'paths-expected': expected,
    'multipath-storage': provider?.storage,
    'used-by-storage': consumerOf(storages, lun, root)?.storage,
  };
  return { lun, health, multipath, pathList };
}

function multipathKind({ multipath }: SanDevice, isWanted: boolean, hasEntry: boolean): SanLun['multipath'] {
  if (multipath === 'native') return 'native';
  if (multipath === 'none') return isWanted ? 'pending' : 'none';
  if (hasEntry) return 'manual';
  return isWanted ? 'storage' : 'unmanaged';
}

/** A target may also export LUNs for other hosts. Those count only if the storage offers them to guests. */
export function isConfigured(context: SanContext, { health, multipath }: AssessedLun): boolean {
  const provider = enabledStorages(context).find(({ storage }) => storage === health['multipath-storage']);
  return (
    ['manual', 'storage', 'pending'].includes(multipath) ||
    health['used-by-storage'] !== undefined ||
    (provider !== undefined && (multipath === 'native' || provider.properties.content !== 'none'))
  );
}

/** Returns the LUNs that the configuration names and this node does not see. */
export function absentLuns(context: SanContext, assessed: readonly AssessedLun[], root = '/'): LunHealth[] {
  const absent = new Map<string, LunHealth>();
  for (const { wwid } of entriesOfNode(context.store, context.settings.node))
    if (!assessed.some(({ lun }) => lun.wwid === wwid))
      absent.set(wwid, { wwid, native: 0, state: 'missing' });
  for (const { storage, properties } of enabledStorages(context)) {
    const { base } = properties;
    if (base === undefined || assessed.some(({ lun }) => isVolumeOf(lun, base, root))) continue;
    const wwid = wwidIn(base);
    absent.set(wwid, {
      wwid,
      native: base.includes(':nvme-') ? 1 : 0,
      state: 'missing',
      'used-by-storage': storage,
    });
  }
  return [...absent.values()];
}

export async function readReport(context: SanContext): Promise<SanReport> {
  const { assessed, error } = await assessLuns(context);
  const { iscsiName, hostNqn, hostId } = readInitiator();
  const own = assessed.filter((lun) => isConfigured(context, lun));
  return {
    luns: [...own.map(({ health }) => health), ...absentLuns(context, assessed)],
    'other-maps': assessed.filter((lun) => lun.multipath === 'unmanaged' && !own.includes(lun)).length,
    'iscsi-initiator-name': iscsiName,
    'nvme-host-nqn': hostNqn,
    'nvme-host-id': hostId,
    ...withTexts({ error, 'apply-error': applyErrorOf(context) }),
  };
}
