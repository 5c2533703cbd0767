/**
 * Applies a container's config to its root file system in the format of its distribution: host name, name
 * servers, network, logins, time zone and consoles. Runs at creation and before every start. A file is
 * written again only if its setting has changed, so the owner's edits stay. A `.pve-ignore.<file>` marker next to a
 * file protects it from all changes.
 */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import type { IdRange } from '../../../host/process/user-namespace.ts';
import type { ContainerSetup } from './container-setup.ts';
import { detectSystem } from './detect.ts';
import { distributionOf } from './distributions.ts';
import { setUpLogin } from './login.ts';
import { SetupFiles } from './setup-files.ts';
import { ContainerTree } from './tree.ts';

export interface SetUpOptions {
  /** Mount point of the container's root file system. The container must be stopped. */
  readonly root: string;
  readonly ids: readonly IdRange[];
  readonly config: ContainerSetup;
  /** Root password in clear text. Only its hash is written to the container. */
  readonly password?: string;
  /** Lines to add to root's authorized_keys file. */
  readonly sshKeys?: string;
  /** Set if the container has just been created from a template or copied, so that it gets its own identity. */
  readonly origin?: 'new' | 'clone';
  readonly log: (line: AnyText) => void;
  /** Called for a new container whose root user has neither a password nor an SSH key. */
  readonly onNoLogin?: () => void;
}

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
