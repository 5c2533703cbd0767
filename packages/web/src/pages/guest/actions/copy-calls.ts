/** API calls for snapshots, clones, templates and volume moves, for both VMs and containers. */

import type { ParamsOf } from '@ryokan/api/method.ts';
import { lxcFeature } from '@ryokan/api/methods/lxc/lxc.ts';
import { lxcClone, lxcMoveVolume, lxcTemplate } from '@ryokan/api/methods/lxc/lxc-copy.ts';
import {
  lxcSnapshotDescribe,
  lxcSnapshotRemove,
  lxcSnapshotRollback,
  lxcSnapshots,
  lxcSnapshotTake,
} from '@ryokan/api/methods/lxc/lxc-snapshots.ts';
import { qemuClone, qemuMoveDisk, qemuTemplate } from '@ryokan/api/methods/qemu/qemu-copy.ts';
import {
  qemuSnapshotCreate,
  qemuSnapshotRemove,
  qemuSnapshotRollback,
  qemuSnapshots,
  qemuSnapshotUpdateConfig,
} from '@ryokan/api/methods/qemu/qemu-snapshots.ts';
import { textIn } from '@ryokan/api/text.ts';
import type { GuestRef } from '../../../api/guest-kinds.ts';
import { useCall } from '../../../api/query.ts';
import { type ApiRequest, requestOf } from '../../../api/request.ts';
import { localized } from '../../../i18n/messages.ts';
import type { DialogTarget } from '../config/dialog-target.ts';

const calls = {
  qemu: {
    snapshots: qemuSnapshots,
    take: qemuSnapshotCreate,
    describe: qemuSnapshotUpdateConfig,
    rollback: qemuSnapshotRollback,
    remove: qemuSnapshotRemove,
    template: qemuTemplate,
  },
  lxc: {
    snapshots: lxcSnapshots,
    take: lxcSnapshotTake,
    describe: lxcSnapshotDescribe,
    rollback: lxcSnapshotRollback,
    remove: lxcSnapshotRemove,
    template: lxcTemplate,
  },
} as const;

export function copyCalls(guest: Pick<GuestRef, 'type'>): (typeof calls)[GuestRef['type']] {
  return calls[guest.type];
}

/** Queries to invalidate when a snapshot changes. */
export const snapshotReads = [qemuSnapshots, lxcSnapshots] as const;

/** Clone parameters for either guest type. */
export type CloneRequest = Pick<
  ParamsOf<typeof lxcClone>,
  'newid' | 'full' | 'snapname' | 'storage' | 'target' | 'pool'
> & {
  /** Host name of a container, name of a VM. */
  readonly name?: string;
  /** Disk format. Applies to VMs only. */
  readonly format?: ParamsOf<typeof qemuClone>['format'];
};

/** Starts the clone task and returns its UPID. */
export function cloneRequest({ type, node, vmid }: GuestRef, request: CloneRequest): ApiRequest<string> {
  const { name, format, ...common } = request;
  if (type === 'lxc') {
    return requestOf(lxcClone, { node, vmid, ...common, hostname: name });
  }
  return requestOf(qemuClone, { node, vmid, ...request });
}

type MoveQemu = ParamsOf<typeof qemuMoveDisk>;
type MoveLxc = ParamsOf<typeof lxcMoveVolume>;

/**
 * Request to move a volume to another storage or, with `target-vmid`, to another guest. `to` is the config
 * key in the target guest.
 */
export type MoveRequest = Pick<
  MoveQemu,
  'storage' | 'delete' | 'bwlimit' | 'target-vmid' | 'target-digest'
> & {
  readonly to?: string;
  readonly format?: MoveQemu['format'];
};

/**
 * Starts the task that moves the volume at `key` and returns its UPID. The casts are safe because the keys
 * come from the guest's config.
 */
export function moveRequest(target: DialogTarget, key: string, request: MoveRequest): ApiRequest<string> {
  const { node, vmid, digest } = target;
  const { to, format, ...rest } = request;
  const common = { node, vmid, ...rest, ...(digest ? { digest } : {}) };
  if (target.type === 'lxc') {
    return requestOf(lxcMoveVolume, {
      ...common,
      volume: key as MoveLxc['volume'],
      'target-volume': to as MoveLxc['target-volume'],
    });
  }
  return requestOf(qemuMoveDisk, {
    ...common,
    disk: key as MoveQemu['disk'],
    'target-disk': to as MoveQemu['target-disk'],
    format,
  });
}

/**
 * Returns the node's explanation of why a container's volumes do not support a feature. The explanation names
 * the affected volume and a remedy. Returns undefined if the feature is supported, if the response is still
 * loading, or if the guest is a VM.
 */
export function useFeatureBlockingReason(
  guest: GuestRef,
  feature: ParamsOf<typeof lxcFeature>['feature'],
  snapname?: string,
): string | undefined {
  const { node, vmid } = guest;
  const { data } = useCall(
    lxcFeature,
    { node, vmid, feature, ...(snapname ? { snapname } : {}) },
    { enabled: guest.type === 'lxc' },
  );
  return data && !data.hasFeature ? localized(textIn(data, 'reason') ?? '–') : undefined;
}
