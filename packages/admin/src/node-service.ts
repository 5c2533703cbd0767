/** Controls the systemd units of a node, for commands that start or stop the node without them. */
import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { runningDaemon } from './node-settings.ts';
import { stopDaemon } from './stop-daemon.ts';
import { isSystemdRunning, packageUnitFolder, serviceDataDir, unitFolder } from './systemd.ts';
import { note } from './terminal.ts';

/** Runs systemctl with these arguments and returns its output. */
type Systemctl = (...args: string[]) => Promise<string>;

export class NodeService {
  constructor(
    private readonly systemctl: Systemctl = async (...args) => (await run('systemctl', args)).stdout,
  ) {}

  /**
   * Stops the service and returns whether it was running or waiting to retry. A signal to the daemon is not
   * enough, because systemd restarts a daemon that has failed or was killed.
   */
  async stop(): Promise<boolean> {
    if (await this.isStopped('ryokan.service')) return false;
    await this.systemctl('stop', 'ryokan.service');
    return true;
  }

  /** Starts the unit that shuts down the guests with the machine. Never rejects. */
  async ensureGuestsUnit(unit = 'ryokan-guests.service'): Promise<void> {
    try {
      // A unit that is stopping may be the caller. Starting it would cancel its stop job.
      if (await this.isStopped(unit)) await this.systemctl('start', '--no-block', unit);
    } catch (error) {
      note(`warning: a reboot kills the guests until you run 'systemctl start ${unit}': ${messageOf(error)}`);
    }
  }

  private async isStopped(unit: string): Promise<boolean> {
    const state = await this.systemctl('show', '--property=ActiveState', '--value', unit);
    return ['inactive', 'failed'].includes(state.trim());
  }
}

/** Returns the service if it is set up for the node in `paths`, whether or not it is running. */
export function serviceOf(paths: DataPaths): NodeService | undefined {
  const dataDir = installedDataDir();
  return dataDir !== undefined && resolved(dataDir) === resolved(paths.root) ? new NodeService() : undefined;
}

/** Tells a user who has omitted --data that the command does not reach the node of the service. */
export function noteOtherServiceNode(paths: DataPaths): void {
  const dataDir = installedDataDir();
  if (dataDir !== undefined && !serviceOf(paths))
    note(`the service runs the node in ${dataDir}, which is not affected; add '--data ${dataDir}' for it`);
}

const installedDataDir = (): string | undefined =>
  isSystemdRunning()
    ? serviceDataDir(unitFolder, existsSync(join(packageUnitFolder, 'ryokan.service')))
    : undefined;

const resolved = (path: string): string => (existsSync(path) ? realpathSync(path) : path);

/** Stops the node, whether the service or `up` has started it. Returns false if there was nothing to stop. */
export async function stopNode(paths: DataPaths, service = serviceOf(paths)): Promise<boolean> {
  const hadService = (await service?.stop()) === true;
  const daemon = runningDaemon(paths);
  if (daemon) await stopDaemon(daemon);
  return hadService || daemon !== undefined;
}

/** Returns the command that starts the node in `paths`, for messages. */
export const startCommand = (paths: DataPaths): string =>
  serviceOf(paths) ? 'systemctl start ryokan' : `ryokan up --data ${paths.root}`;
