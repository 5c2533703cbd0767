/** Writes systemd units from the templates in packaging/. The units run the built program directly. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ensureDir, readTextIfPresent, writeFileAtomic } from '@ryokan/server/host/files.ts';
import { installedPath, isPackaged } from '@ryokan/server/host/install-layout.ts';
import { defaultDataDir } from './node-settings.ts';

export const isSystemdRunning = (): boolean => existsSync('/run/systemd/system');

export const unitFolder = '/etc/systemd/system';
export const packageUnitFolder = '/usr/lib/systemd/system';
/** The units that are enabled, and that use the data folder. */
export const nodeUnits = ['ryokan.service', 'ryokan-guests.service'] as const;
export const installedUnits = [...nodeUnits, 'ryokan-san.service'] as const;

/**
 * Writes the unit file `name` from its template and returns the file's path. `options` are passed to the
 * command that the unit runs.
 */
export async function writeUnit(name: `${string}.service`, options: readonly string[] = []): Promise<string> {
  const template = readFileSync(installedPath(`systemd/${name}`), 'utf8');
  const path = join(unitFolder, name);
  await writeFileAtomic(path, unitText(template, installedPath('ryokan'), options), { mode: 0o644 });
  return path;
}

/** Fills in the placeholders @RYOKAN@, @FOLDER@ and @OPTIONS@ of a unit template. */
export function unitText(template: string, program: string, options: readonly string[] = []): string {
  const values: Record<string, string> = {
    '@RYOKAN@': quoteArgument(program),
    '@FOLDER@': quote(dirname(program)),
    '@OPTIONS@': options.map(quoteArgument).join(' '),
  };
  return template.replace(/@[A-Z]+@/g, (placeholder) => values[placeholder] ?? placeholder);
}

/** Sets the data folder of the node's units. A drop-in does that for the units of a checkout and of the package. */
export async function writeDataDropIns(dataDir: string): Promise<void> {
  for (const name of nodeUnits) {
    const folder = join(unitFolder, `${name}.d`);
    await ensureDir(folder, { mode: 0o755 });
    await writeFileAtomic(join(folder, 'data.conf'), dataDropIn(dataDir), { mode: 0o644 });
  }
}

export const dataDropIn = (dataDir: string): string =>
  [
    "# Written by 'ryokan install-service'.",
    '[Unit]',
    `RequiresMountsFor=${quote(dataDir)}`,
    '[Service]',
    `Environment=${quote(`RYOKAN_DATA=${dataDir}`)}`,
    '',
  ].join('\n');

/** Lets a unit find a Node.js that is outside the search path of systemd. */
export const pathDropIn = (folder: string): string =>
  `[Service]\nEnvironment=${quote(`PATH=${folder}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`)}\n`;

/** Returns the data folder of the installed service, or undefined if no service is installed. */
export function serviceDataDir(folder = unitFolder, hasPackageUnit = isPackaged()): string | undefined {
  const unit = readTextIfPresent(join(folder, 'ryokan.service'));
  if (unit === undefined && !hasPackageUnit) return undefined;
  const dropIn = readTextIfPresent(join(folder, 'ryokan.service.d', 'data.conf')) ?? '';
  const quoted = /^Environment="RYOKAN_DATA=(.*)"$/m.exec(dropIn)?.[1];
  return quoted?.replace(/\\(.)|%(%)/g, '$1$2') ?? defaultDataDir;
}

/** Returns the words of the ExecStart line of a unit that `install-service` wrote. */
export function execStartWords(unit: string): string[] {
  const line = /^ExecStart=(.*)$/m.exec(unit)?.[1] ?? '';
  return [...line.matchAll(/"((?:[^"\\]|\\.)*)"|\S+/g)].map(([word, quoted]) =>
    (quoted ?? word).replace(/\\(.)|%(%)|\$(\$)/g, '$1$2$3'),
  );
}

/** Quotes a word according to systemd.syntax(7). */
const quote = (word: string): string => `"${word.replace(/[\\"]/g, '\\$&').replace(/%/g, '%%')}"`;

/** Command lines also expand variables. */
const quoteArgument = (word: string): string => quote(word).replace(/\$/g, '$$$$');
