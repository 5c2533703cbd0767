/**
 * Starts a further command in a running application through ryokan-init. The command thereby gets the working
 * directory and all variables of the program, and on request its user and groups.
 */
import {
  chmodSync,
  chownSync,
  copyFileSync,
  existsSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { randomId } from '../../../util/random-id.ts';
import type { CommandSettings } from '../../exec/command.ts';
import { folderInContainer, launcherName } from './launcher.ts';

export interface ApplicationCommand {
  readonly argv: readonly string[];
  /** The container's root, as a user of the node. ryokan-init can give away only an output that this user owns. */
  readonly root: { readonly uid: number; readonly gid: number };
  release(): void;
}

const nameOf = (variable: string) => variable.split('=', 1)[0];

/** The container gets a copy, as it does of the launcher. */
function installBusybox(folder: string): string {
  const path = join(folder, 'busybox');
  if (!existsSync(path)) {
    copyFileSync('/usr/bin/busybox', path);
    chmodSync(path, 0o555);
  }
  return `${folderInContainer}/busybox`;
}

/** `folder` is `LxcRunPaths.application`. See packages/application-init/main.c for the kinds of entries. */
export function prepareApplicationCommand(
  folder: string,
  argv: readonly string[],
  { env = [], asProgram, usesBusybox }: CommandSettings,
): ApplicationCommand {
  const programSettings = join(folder, 'settings');
  const variables = env.map((variable) => `e${variable}`);
  const inherited = readFileSync(programSettings, 'utf8')
    .split('\0')
    .filter((entry) => (asProgram ? /^[ecugs]/ : /^[ec]/).test(entry))
    .filter((entry) => !variables.some((variable) => nameOf(variable) === nameOf(entry)));
  const words = usesBusybox ? [installBusybox(folder), ...argv] : argv;
  const entries = [...inherited, ...variables, ...words.map((word) => `a${word}`)];
  const name = `command-${randomId()}`;
  const root = statSync(programSettings);
  writeFileSync(join(folder, name), entries.map((entry) => `${entry}\0`).join(''), { mode: 0o400 });
  chownSync(join(folder, name), root.uid, root.gid);
  return {
    argv: [`${folderInContainer}/${launcherName}`, `${folderInContainer}/${name}`],
    root,
    release: () => rmSync(join(folder, name), { force: true }),
  };
}
