/**
 * Implements `./ryokan install-service`, which installs systemd units that run `./ryokan up` at boot and shut
 * down guests before the machine goes down.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeFileAtomic } from '@ryokan/server/host/files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { linkCommands } from '../command-links.ts';
import { pathsOf } from '../node-settings.ts';
import { inProject, Problem, printLine } from '../terminal.ts';
import { upOptions } from './up.ts';

const unitFolder = '/etc/systemd/system';

export async function installService(args: string[]): Promise<number> {
  const options = upOptions(args);
  if (options.detach) throw new Problem('a service does not take --detach', 2);
  if (!existsSync('/run/systemd/system')) {
    throw new Problem("systemd does not run this machine; use './ryokan up --detach'");
  }
  const paths = pathsOf(options.data);
  const { root } = paths;
  const up = [inProject('ryokan'), 'up', '--data', root];
  for (const name of ['listen', 'port', 'node', 'watchdog'] as const) {
    const value = options[name];
    if (value !== undefined) up.push(`--${name}`, value);
  }
  await writeUnit('ryokan.service', up);
  await writeUnit('ryokan-guests.service', [inProject('ryokan'), 'shutdown-guests', '--data', root]);
  linkCommands(paths);
  await run('systemctl', ['daemon-reload']);
  await run('systemctl', ['enable', 'ryokan.service', 'ryokan-guests.service']);
  printLine(
    `wrote ${join(unitFolder, 'ryokan.service')} and ryokan-guests.service, which shuts guests down with the machine; 'systemctl start ryokan' starts it now, 'journalctl -u ryokan' shows its log`,
  );
  return 0;
}

async function writeUnit(name: string, words: readonly string[]): Promise<void> {
  const template = readFileSync(inProject('packaging', name), 'utf8');
  await writeFileAtomic(join(unitFolder, name), unitText(template, words));
}

/** Inserts the command into a unit template, quoted according to systemd.syntax(7). */
export function unitText(template: string, words: readonly string[]): string {
  const quoted = words.map(
    (word) => `"${word.replace(/[\\"]/g, '\\$&').replace(/%/g, '%%').replace(/\$/g, '$$$$')}"`,
  );
  return template.replace('@COMMAND@', () => quoted.join(' '));
}
