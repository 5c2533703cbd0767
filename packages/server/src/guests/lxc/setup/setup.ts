/**
 * Applies a container's config to its root file system in the format of its distribution: host name, name
 * servers, network, logins, time zone and consoles. Runs at creation and before every start. A file is
 * written again only if its setting has changed, so the owner's edits stay. A `.pve-ignore.<file>` marker next to a
 * file protects it from all changes.
 */

import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import { detectSystem } from './detect.ts';
import { distributionOf } from './distributions.ts';
import { setUpLogin } from './login.ts';
import type { SetUpOptions } from './options.ts';
import { SetupFiles } from './setup-files.ts';
import { ContainerTree } from './tree.ts';

/**
 * Runs the setup. Rejects with RyokanError if something in the root file system prevents a file from being
 * written.
 */
export async function setUpContainer(options: SetUpOptions): Promise<void> {
  const { root, ids, config, origin, log } = options;
  const tree = new ContainerTree(root, ids);
  const ostype = config.ostype ?? detectSystem(tree).ostype;
  if (ostype === 'unmanaged') return logLoginNotSet(options);
  const distribution = distributionOf(ostype, tree);
  const first = origin === 'new';
  const files = new SetupFiles(tree, log, { isNew: first });
  writeIfPossible(options, () => {
    for (const step of distribution) step({ files, config, ostype, first, log });
    files.saveRecord();
  });
  await setUpLogin(files, options);
}

/** A full or read-only container must start, or its owner could not free any space. */
export function writeIfPossible(
  { origin, log }: Pick<SetUpOptions, 'origin' | 'log'>,
  write: () => void,
): void {
  try {
    write();
  } catch (error) {
    if (origin || !['ENOSPC', 'EDQUOT', 'EROFS'].includes(errorCode(error))) throw error;
    log(
      msg`[lxc.setupNotWritten] some files in the container could not be updated (${errorCode(error)}); it starts with their earlier settings`,
    );
  }
}

/**
 * Logs that the password and SSH keys were not set. They are skipped on an unrecognized system, which may
 * store its accounts anywhere. This must not be a task warning, because clients such as the Ansible module
 * pass a password for every container and wait for the task to end with OK.
 */
function logLoginNotSet({ password, sshKeys, log }: SetUpOptions): void {
  if (password === undefined && sshKeys === undefined) return;
  log(
    msg`[lxc.loginNotSet] the password and SSH keys of root were not set: the operating system is not recognized (ostype 'unmanaged'). Set them in the container with 'pct enter', or create it again with the ostype of a similar distribution`,
  );
}
