/**
 * Locates the built programs and their assets, which are all in one folder. In a checkout, that folder is
 * dist/. It can be copied elsewhere, such as to /usr/lib/ryokan. The only other files that a copy needs are
 * the native npm modules.
 */
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The entries of the installation folder that the product uses at run time. */
export type InstalledFile =
  | 'ryokan'
  | 'ryokan-guard'
  | 'ryokan-helper'
  | 'ryokan-init'
  | 'ryokan-tunnel'
  | 'cli.cjs'
  | 'config-files.js'
  | 'daemon.js'
  | 'demo.js'
  | 'egress-relay.js'
  | 'gateway.js'
  | 'heartbeat.js'
  | 'import-parser.js'
  | 'installer.js'
  | 'lab-relay.js'
  | 'lab-site-link.js'
  | 'lab-watchdog.js'
  | 'messages-ja.js'
  | 'network-storage.js'
  | 'network-trial.js'
  | 'ryokan.js'
  | 'vnc-console.js'
  | 'witness.js'
  | 'worker.js'
  | `systemd/${string}.service`
  | 'version'
  | 'web'
  | '.server-stamp';

/** Returns the absolute path of a built program or asset. */
export const installedPath = (name: InstalledFile): string => join(installFolder(), name);

/** The installation folder of the Debian package. */
export const packageFolder = '/usr/lib/ryokan';

export const isPackaged = (): boolean => installFolder() === packageFolder;

/** Returns the program that users run as `ryokan`. In a checkout, that is the launcher, which also builds. */
export function ryokanCommand(): string {
  const parent = dirname(installFolder());
  return existsSync(join(parent, 'packages', 'admin')) ? join(parent, 'ryokan') : installedPath('ryokan');
}

function installFolder(): string {
  const file = fileURLToPath(import.meta.url);
  const folder = dirname(file);
  // Tests load this module from its source file.
  if (file.endsWith('.ts')) return join(folder, '../../../../dist');
  // The development commands are bundled into dist/scripts/, and the benchmarks into a folder below it.
  if (folder.endsWith('/dist/scripts/bench')) return join(folder, '../..');
  return basename(folder) === 'scripts' ? dirname(folder) : folder;
}
