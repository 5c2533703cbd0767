/**
 * Shares host directories with a VM (virtiofsN keys). Each share has its own virtiofsd, which runs as root to
 * preserve file ownership and sandboxes itself in the directory. QEMU connects through a socket in the run
 * directory.
 */

import { chownSync, existsSync } from 'node:fs';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { qemuVirtiofsKeys } from '@ryokan/api/schema/qemu-config.ts';
import { type QemuVirtiofs, virtiofsFields } from '@ryokan/api/schema/qemu-options.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { requireAllowedGuestFolder } from '../../../storage/core/config/allowed-directories.ts';
import { dirEntries, dirProblems, requireMapping } from '../../core/mappings.ts';
import type { QemuHost } from '../command-line/host-input.ts';
import { optionOf } from '../config.ts';
import { startHelper } from './helper-start.ts';
import type { VmStartContext } from './start-context.ts';
import { olderVirtiofsdProgram, virtiofsdProgram, virtiofsFiles } from './virtiofs-process.ts';

/** With CAP_MKNOD, a compromised virtiofsd could create and open the device of any disk. */
const withoutDevices = 'modcaps=-mknod';

/** Starts a virtiofsd for each shared directory. Runs during VM start. */
export async function virtiofs(start: VmStartContext): Promise<Partial<QemuHost>> {
  const sockets: Record<string, string> = {};
  for (const key of qemuVirtiofsKeys) {
    const share = optionOf(start.config, key, virtiofsFields);
    if (share) sockets[key] = await serve(start, key, share);
  }
  return Object.keys(sockets).length === 0 ? {} : { virtiofsSockets: sockets };
}

async function serve(start: VmStartContext, key: string, share: QemuVirtiofs): Promise<string> {
  const { services, vmid, user } = start;
  const failure = (problem: AnyText) =>
    new RyokanError('failed', msg`[guest.ofOption] ${key}: ${problem}`, { context: { key } });
  const path = await directory(start, share.dirid, failure);
  const program = [virtiofsdProgram, olderVirtiofsdProgram].find((candidate) => existsSync(candidate));
  if (program === undefined) {
    throw failure(
      msg`[qemu.noVirtiofsd] '${virtiofsdProgram}' is missing. Install the Debian package virtiofsd`,
    );
  }
  const files = virtiofsFiles(services.paths, vmid, key);
  const args = program === virtiofsdProgram ? newerArguments(share, path) : olderArguments(share, path);
  await startHelper(start, {
    ...files,
    program,
    args: [`--socket-path=${files.socket}`, ...args],
    failure,
  });
  chownSync(files.socket, user.uid, user.gid);
  return files.socket;
}

/** Resolves a directory mapping to its path on this node. */
async function directory(
  { services }: VmStartContext,
  dirid: string,
  failure: (problem: string) => RyokanError,
): Promise<string> {
  const { node } = services.settings;
  const [entry] = dirEntries(requireMapping(services.store, 'dir', dirid), node);
  const problems = entry ? dirProblems(entry) : [msg`[mapping.noEntry] it has no entry for node ${node}`];
  if (!entry || problems.length > 0) {
    throw failure(`mapping '${dirid}' cannot be used: ${problems.join('; ')}`);
  }
  return requireAllowedGuestFolder(services, entry.path).catch((error: unknown) => {
    throw failure(`mapping '${dirid}' cannot be used: ${messageOf(error)}`);
  });
}

function newerArguments(share: QemuVirtiofs, path: string): string[] {
  return [
    `--shared-dir=${path}`,
    `--cache=${share.cache ?? 'auto'}`,
    // Present nested mounts to the guest as separate file systems, so that their inode numbers do not
    // collide.
    '--announce-submounts',
    `--${withoutDevices}`,
    // File handles need CAP_DAC_READ_SEARCH, with which the process could open any file of the directory's file system.
    '--inode-file-handles=never',
    ...(share['direct-io'] ? ['--allow-direct-io'] : []),
    ...(share['expose-acl'] ? ['--posix-acl'] : []),
    ...(share['expose-xattr'] || share['expose-acl'] ? ['--xattr'] : []),
  ];
}

/**
 * Returns the arguments for the virtiofsd bundled with QEMU 7.2. It uses `none` for the cache mode `never`,
 * and lacks `metadata`, for which `auto` is the closest match.
 */
function olderArguments(share: QemuVirtiofs, path: string): string[] {
  const cache = { auto: 'auto', always: 'always', metadata: 'auto', never: 'none' }[share.cache ?? 'auto'];
  const options = [
    `source=${path}`,
    `cache=${cache}`,
    'announce_submounts',
    withoutDevices,
    ...(share['direct-io'] ? ['allow_direct_io'] : []),
    ...(share['expose-acl'] ? ['posix_acl'] : []),
    ...(share['expose-xattr'] || share['expose-acl'] ? ['xattr'] : []),
  ];
  return options.flatMap((option) => ['-o', option]);
}
