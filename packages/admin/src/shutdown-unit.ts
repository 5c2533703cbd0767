/**
 * Shuts down the guests of a node that `up` has started without the service, when the machine reboots or powers off.
 * The unit is in /run, so it ends with this boot, like the node.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { readTextIfPresent, writeFileAtomic } from '@ryokan/server/host/files.ts';
import { installedPath } from '@ryokan/server/host/install-layout.ts';
import { isLabNode, type NodeSettings } from '@ryokan/server/host/node-settings.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { NodeService } from './node-service.ts';
import { dataDropIn, isSystemdRunning, pathDropIn, unitText } from './systemd.ts';
import { note } from './terminal.ts';

const unitName = ({ root }: DataPaths): string =>
  `ryokan-up-${createHash('sha256').update(root).digest('hex').slice(0, 8)}.service`;

const unitFile = (paths: DataPaths): string => join('/run/systemd/system', unitName(paths));

/** Lab nodes and nodes in a temporary folder are disposable, and must leave nothing on the machine. */
export const needsShutdownUnit = ({ root }: DataPaths, settings: Pick<NodeSettings, 'watchdog'>): boolean =>
  isSystemdRunning() &&
  !isLabNode(settings) &&
  ![tmpdir(), '/tmp', '/dev/shm'].some((folder) => root.startsWith(`${folder}/`));

/** Never rejects, because the node is usable without the unit. */
export async function startShutdownUnit(paths: DataPaths): Promise<void> {
  try {
    const template = readFileSync(installedPath('systemd/ryokan-guests.service'), 'utf8');
    const parts = [
      unitText(template, installedPath('ryokan')),
      dataDropIn(paths.root),
      pathDropIn(dirname(process.execPath)),
    ];
    const text = `# Written by 'ryokan up'.\n${parts.join('').replace(/^#.*\n/gm, '')}`;
    if (readTextIfPresent(unitFile(paths)) !== text) {
      await writeFileAtomic(unitFile(paths), text, { mode: 0o644 });
      await run('systemctl', ['daemon-reload']);
    }
    await new NodeService().ensureGuestsUnit(unitName(paths));
  } catch (error) {
    note(`warning: a reboot kills the guests, so run 'ryokan down --guests' first: ${messageOf(error)}`);
  }
}

/** Leaves the guests to the service. After the next reload of systemd, the unit has no command left to run. */
export const removeShutdownUnit = (paths: DataPaths): Promise<void> => rm(unitFile(paths), { force: true });
