/** Permission to change and remove a snippet, beside that on its storage. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Services } from '../../guests/core/services.ts';
import { usersOfSnippet } from '../../guests/core/snippet-users.ts';
import type { Call } from '../handler-table.ts';

/**
 * A snippet is part of each guest that uses it: its cloud-init data, or a program that root runs. Throws 'forbidden'
 * for a caller who could not change that guest.
 */
export async function demandSnippetChange(
  services: Pick<Services, 'store' | 'storage'>,
  call: Pick<Call, 'isRoot' | 'can'>,
  volid: string,
): Promise<void> {
  if (call.isRoot) return;
  for (const { vmid, key } of await usersOfSnippet(services, volid)) {
    if (key === 'hookscript') {
      throw new RyokanError(
        'forbidden',
        msg(
          'approval.snippetIsHookscript',
        )`only root can change '${volid}': it is the hook script of guest ${vmid}`,
        { context: { volid, vmid } },
      );
    }
    if (call.can(`/vms/${vmid}`, ['VM.Config.Cloudinit'])) continue;
    throw new RyokanError(
      'forbidden',
      msg(
        'approval.snippetIsCloudInit',
      )`'${volid}' is cloud-init data of guest ${vmid}. Changing it requires VM.Config.Cloudinit on /vms/${vmid}.`,
      { context: { volid, vmid } },
    );
  }
}
