/** Reports the loss of all paths to a LUN to the code that manages guests. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../../host/process/exec.ts';
import { deadline } from '../../../util/deadline.ts';
import { enabledStorages, lunsOfVolume, providerOf, type SanContext, wantedWwids } from './configured.ts';
import { hasUsablePath, readSanDevices } from './topology.ts';

/** Returns undefined unless the volume is on a LUN whose paths the datacenter manages. */
export function managedPathState(context: SanContext, volid: string): 'connected' | 'lost' | undefined {
  const luns = lunsOfVolume(context, volid, readSanDevices());
  const isManaged = luns.some((lun) =>
    lun.multipath === 'native'
      ? providerOf(enabledStorages(context), lun) !== undefined
      : wantedWwids(context, luns).includes(lun.wwid),
  );
  if (!isManaged) return undefined;
  return luns.every(hasUsablePath) ? 'connected' : 'lost';
}

/**
 * Call before a guest leaves the node. Killing a guest does not recall the writes that wait for a path, and
 * they would overwrite newer data when it returns. A read waits in the same queue, so the queue has been emptied if
 * a read ends, with or without an error.
 */
export async function assertNoQueuedWrites(
  context: SanContext,
  volumes: readonly { readonly volid: string }[],
): Promise<void> {
  const all = readSanDevices();
  for (const { wwid, device } of new Set(volumes.flatMap(({ volid }) => lunsOfVolume(context, volid, all)))) {
    const args = [`if=/dev/${device}`, 'of=/dev/null', 'iflag=direct', 'bs=4096', 'count=1'];
    await run('dd', args, { timeout: deadline(10_000, 'load'), okCodes: [0, 1] }).catch((cause: unknown) => {
      throw new RyokanError(
        'state',
        msg`[san.writesQueued] LUN ${wwid} does not respond, and this node may still hold writes of the guest for it. Restore a path, wait until the writes have failed, or reset the node`,
        { cause },
      );
    });
  }
}
