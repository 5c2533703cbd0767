/** Permissions required to change or remove a snippet, in addition to those on its storage. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { usersOfSnippet } from '../../guests/core/config/snippet-users.ts';
import type { Services } from '../../node/services.ts';
import type { Call } from '../handler-table.ts';

/**
 * Throws 'forbidden' unless the caller may change every guest that uses the snippet. A snippet is either a
 * guest's cloud-init data or a hook script that runs as root.
 */
export async function authorizeSnippetChange(
  services: Pick<Services, 'store' | 'storage'>,
  call: Pick<Call, 'isRoot' | 'can'>,
  volid: string,
): Promise<void> {
  if (call.isRoot) return;
  for (const { vmid, key } of await usersOfSnippet(services, volid)) {
    if (key === 'hookscript') {
      throw new RyokanError(
        'forbidden',
        msg`[approval.snippetIsHookscript] only root can change '${volid}': it is the hook script of guest ${vmid}`,
        { context: { volid, vmid } },
      );
    }
    if (call.can(`/vms/${vmid}`, ['VM.Config.Cloudinit'])) continue;
    throw new RyokanError(
      'forbidden',
      msg`[approval.snippetIsCloudInit] '${volid}' is cloud-init data of guest ${vmid}. Changing it requires VM.Config.Cloudinit on /vms/${vmid}`,
      { context: { volid, vmid } },
    );
  }
}
