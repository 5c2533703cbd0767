/**
 * Finds the program behind the `script` option of a backup, which is a snippet or a path on the node. A path that other
 * users could write through a storage needs the same approval as a snippet. See guests/core/hookscript.ts.
 */
import { constants } from 'node:fs';
import { access, realpath, stat } from 'node:fs/promises';
import { ParameterError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { approvedCopy, approveScript } from '../../guests/core/hookscript.ts';
import { isOpenToStorages } from '../../storage/core/config/allowed-directories.ts';

/** Records the approval of root@pam if the script needs one. Throws if the script cannot be run. */
export async function approveBackupScript(services: GuestServices, script: string): Promise<void> {
  if (await needsApproval(services, script)) await approveScript(services, script);
}

/** Returns the path to execute. Throws if the script cannot be run or lacks its approval. */
export async function backupScriptProgram(services: GuestServices, script: string): Promise<string> {
  return (await needsApproval(services, script)) ? approvedCopy(services, script) : script;
}

async function needsApproval(services: GuestServices, script: string): Promise<boolean> {
  if (!script.startsWith('/')) {
    if (script.includes(':')) return true;
    throw new ParameterError({
      script: msg`[backup.scriptName] specify an absolute path, or a snippet such as local:snippets/backup.sh`,
    });
  }
  const isRunnable = await access(script, constants.X_OK).then(
    async () => (await stat(script)).isFile(),
    () => false,
  );
  if (!isRunnable)
    throw new ParameterError({
      script: msg`[backup.scriptNotRunnable] the hook script '${script}' does not exist or is not executable`,
    });
  return isOpenToStorages(services, [script, await realpath(script)]);
}
