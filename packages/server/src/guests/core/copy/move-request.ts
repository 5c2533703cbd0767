/** Requests to move a disk to another storage or guest. */

import { ParameterError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../../access/caller.ts';
import { isInDryRun, reportConsequences } from '../../../config-store/dry-run.ts';
import { authorizeForeignVolume } from '../../../storage/deletion/foreign-volumes.ts';
import { mayBelongToOriginal } from '../../../storage/deletion/guest-volumes.ts';
import type { GuestDriver } from '../driver.ts';
import type { GuestServices } from '../guest-services.ts';
import { withoutForeignReferences } from '../owned-volumes.ts';
import { reportHeldImage } from '../trash/held-image.ts';
import type { CopyPlan } from './copy-plan.ts';
import type { MoveRequest } from './move.ts';
import { planReassign, type ReassignRequest } from './reassign.ts';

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
    const text = msg`[guest.moveTargetMissing] both 'storage' and 'target-vmid' missing, either needs to be set`;
    throw new ParameterError({ storage: text, 'target-vmid': text });
  }
  if (storage !== undefined) {
    const text = msg`[guest.moveTargetTwice] either set 'storage' or 'target-vmid', but not both`;
    throw new ParameterError({ storage: text, 'target-vmid': text });
  }
  if (targetVmid === vmid) {
    throw new ParameterError({
      'target-vmid': msg`[guest.reassignToItself] must be different than source VMID to reassign disk`,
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
  services: GuestServices,
  driver: GuestDriver,
  moveRequest: DiskMoveRequest,
  caller: Caller,
  planMove: (request: MoveRequest) => Promise<CopyPlan>,
): Promise<void> {
  if (moveRequest.kind === 'reassign') {
    caller.authorize(`/vms/${moveRequest.targetVmid}`, ['VM.Config.Disk']);
    const { volid } = await planReassign(services, driver, moveRequest);
    caller.authorize(`/storage/${parseVolumeId(volid).storage}`, ['Datastore.AllocateSpace']);
    authorizeForeignVolume(caller, volid, moveRequest.vmid);
  } else {
    caller.authorize(`/storage/${moveRequest.storage}`, ['Datastore.AllocateSpace']);
    const { source } = await planMove(moveRequest);
    if (!moveRequest.delete) return;
    authorizeForeignVolume(caller, source.volid, moveRequest.vmid);
    if (isInDryRun()) await reportDeletedSource(services, moveRequest.vmid, source);
  }
}

/** The source normally skips the trash, because the guest keeps its data in the copy. */
async function reportDeletedSource(
  services: GuestServices,
  vmid: number,
  { volid, size }: CopyPlan['source'],
): Promise<void> {
  const isShared = withoutForeignReferences(services, vmid, [volid], { warn() {} }).length === 0;
  if (isShared || (await mayBelongToOriginal(services, volid))) return;
  if (await reportHeldImage(services, volid)) return;
  reportConsequences([{ action: 'delete', kind: 'volume', id: volid, name: volid, vmid, size }]);
}
