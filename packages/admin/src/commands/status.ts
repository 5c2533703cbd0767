/** Implements `./ryokan status`. */
import { accessSync, constants } from 'node:fs';
import { runningVmids } from '@ryokan/server/guests/running.ts';
import { errorCode } from '@ryokan/server/host/files.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { isInOtherNamespace, pathsOf, readReady, runningDaemon, storedSettings } from '../node-settings.ts';
import { Problem, parseOptions, printLine } from '../terminal.ts';

/** Exit code for "not running", following the init script convention. */
const notRunning = 3;

export const statusOptions = (args: readonly string[]) =>
  parseOptions(args, {
    data: { type: 'string' },
    'output-format': { type: 'string', default: 'text' },
  }).values;

export function status(args: string[]): number {
  const values = statusOptions(args);
  const format = values['output-format'];
  if (format !== 'text' && format !== 'json') throw new Problem('--output-format takes text or json', 2);
  const paths = pathsOf(values.data);
  const daemon = runningDaemon(paths);
  const ready = daemon && readReady(paths, daemon.pid);
  const isNested = daemon !== undefined && isInOtherNamespace(daemon);
  const guests = !isNested && mayCountGuests(paths) ? runningVmids(paths) : undefined;
  const node = storedSettings(paths)?.node;
  if (format === 'json') {
    printLine(
      JSON.stringify({
        running: daemon !== undefined,
        ready: ready !== undefined,
        node: node ?? null,
        url: ready?.url ?? null,
        pid: daemon?.pid ?? null,
        data: paths.root,
        guests: guests?.length ?? null,
      }),
    );
  } else if (daemon) {
    printLine(`node ${String(node)} runs (pid ${daemon.pid}, data ${paths.root})`);
    printLine(ready ? `URL: ${ready.url}` : 'it is still starting');
    const unknown = isNested ? "see 'qm list' and 'pct list'" : 'only root can see them';
    printLine(`running guests: ${guests?.length ?? unknown}`);
  } else {
    printLine(
      node === undefined
        ? `no node at ${paths.root}`
        : `node ${String(node)} does not run (data ${paths.root})`,
    );
    if (guests && guests.length > 0) printLine(`running guests: ${guests.length} (${guests.join(' ')})`);
  }
  return daemon ? 0 : notRunning;
}

/**
 * Returns false if this user may not read the QEMU runtime directory. A missing directory counts as empty.
 */
function mayCountGuests(paths: DataPaths): boolean {
  try {
    accessSync(paths.qemuRun, constants.R_OK);
    return true;
  } catch (error) {
    return errorCode(error) !== 'EACCES';
  }
}
