/** Checks that the daemon runs before cloning a guest or moving a disk. Shared by VMs and containers. */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ClonePlan } from '../../../guests/core/copy/clone.ts';
import type { MoveRequest } from '../../../guests/core/copy/move.ts';
import { planReassign, type ReassignRequest } from '../../../guests/core/copy/reassign.ts';
import type { GuestDriver } from '../../../guests/core/driver.ts';
import { claimGuest, type GuestType } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import type { UndoRecord } from '../../../tasks/node-db.ts';
import type { Call } from '../../handler-table.ts';
import { authorizePoolUse } from '../../policy/pool-access.ts';
import { authorizeVmidUse } from '../../policy/vmid-access.ts';

interface CloneParams {
  readonly newid: number;
  readonly pool?: string | undefined;
  readonly target?: string | undefined;
}

/**
 * Validates a clone request and reserves the new VMID. `authorizeClone` checks the permissions specific to
 * this clone.
 */
export async function checkClone(
  services: Services,
  type: GuestType,
  { newid, pool, target }: CloneParams,
  call: Call,
  authorizeClone: () => Promise<void>,
): Promise<UndoRecord[]> {
  const { store, settings } = services;
  if (target !== undefined && target !== settings.node) {
    throw new RyokanError(
      'unsupported',
      msg(
        'guest.cloneTarget',
      )`A clone can only be created on the node of the original. Leave out 'target' or set it to '${settings.node}'`,
    );
  }
  authorizePoolUse(services, call, pool);
  await authorizeClone();
  await authorizeVmidUse(services, call, newid);
  await claimGuest(store, type, settings.node, newid, call.user, type === 'lxc' ? 'create' : 'clone');
  return [{ name: 'guest.remove-claim', args: { vmid: newid } }];
}

/** Returns the storages that will hold a clone's volumes. */
export function storagesOf({ full, copies, disks }: ClonePlan): string[] {
  return full ? copies.map((copy) => copy.storage) : disks.map((disk) => parseVolumeId(disk.volid).storage);
}

interface MoveParams {
  readonly vmid: number;
  /** Config key of the disk. */
  readonly disk: string;
  readonly storage?: string | undefined;
  readonly format?: string | undefined;
  readonly delete?: boolean | undefined;
  readonly digest?: string | undefined;
  readonly 'target-vmid'?: number | undefined;
  readonly 'target-digest'?: string | undefined;
  readonly targetDisk?: string | undefined;
}

type DiskMoveRequest = ({ kind: 'move' } & MoveRequest) | ({ kind: 'reassign' } & ReassignRequest);

/**
 * Parses the parameters as either a move to another storage or a reassignment to another guest. Exactly one
 * must be specified.
 */
export function parseDiskMoveRequest(params: MoveParams): DiskMoveRequest {
  const { vmid, disk, storage, digest, targetDisk, 'target-vmid': targetVmid } = params;
  if (targetVmid === undefined) {
    if (storage !== undefined) return { kind: 'move', ...params, storage };
    const text = msg(
      'guest.moveTargetMissing',
    )`both 'storage' and 'target-vmid' missing, either needs to be set`;
    throw new ParameterError({ storage: text, 'target-vmid': text });
  }
  if (storage !== undefined) {
    const text = msg('guest.moveTargetTwice')`either set 'storage' or 'target-vmid', but not both`;
    throw new ParameterError({ storage: text, 'target-vmid': text });
  }
  if (targetVmid === vmid) {
    throw new ParameterError({
      'target-vmid': msg('guest.reassignToItself')`must be different than source VMID to reassign disk`,
    });
  }
  const targetDigest = params['target-digest'];
  return { kind: 'reassign', vmid, disk, targetVmid, targetDisk, digest, targetDigest };
}

/**
 * Checks permissions and validates a disk move or reassignment. `planMove` throws if the disk cannot be moved
 * to the other storage.
 */
export async function checkMove(
  services: Services,
  driver: GuestDriver,
  moveRequest: DiskMoveRequest,
  call: Call,
  planMove: (request: MoveRequest) => Promise<unknown>,
): Promise<void> {
  if (moveRequest.kind === 'reassign') {
    call.authorize(`/vms/${moveRequest.targetVmid}`, ['VM.Config.Disk']);
    const { volid } = await planReassign(services, driver, moveRequest);
    call.authorize(`/storage/${parseVolumeId(volid).storage}`, ['Datastore.AllocateSpace']);
  } else {
    call.authorize(`/storage/${moveRequest.storage}`, ['Datastore.AllocateSpace']);
    await planMove(moveRequest);
  }
}
