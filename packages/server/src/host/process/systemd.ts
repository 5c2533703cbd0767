/** Queries systemd, and decides whether this node may change the machine's services. */
import { existsSync } from 'node:fs';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../files.ts';
import { ownsMachine } from '../node-settings.ts';
import type { DataPaths } from '../paths.ts';
import { run } from './exec.ts';

export interface UnitState {
  readonly description: string;
  readonly isInstalled: boolean;
  /** SubState, or the result of a finished oneshot unit. */
  readonly state: string;
  readonly activeState: string;
  readonly unitState: string;
}

export const hasSystemd = (): boolean => existsSync('/run/systemd/system');

/** Returns true while systemd reboots or powers off the machine. */
export async function isMachineStopping(): Promise<boolean> {
  if (!hasSystemd()) return false;
  const { stdout } = await run('systemctl', ['is-system-running'], { timeout: 60_000, okCodes: [0, 1] });
  return stdout.trim() === 'stopping';
}

/** `membership` is the content of /proc/self/cgroup. */
export const runsAsService = (membership = readTextIfPresent('/proc/self/cgroup') ?? ''): boolean =>
  /^0::\/system\.slice\/ryokan\.service$/m.test(membership);

/** Returns false for a node that shares its machine with other nodes, as in `./ryokan lab`. */
export const managesMachine = (paths: DataPaths): boolean => ownsMachine(paths) || runsAsService();

/** Returns the reason why this node cannot control the machine's services, or undefined if it can. */
export function serviceControlBlocker(paths: DataPaths): AnyText | undefined {
  if (!hasSystemd())
    return msg`[system.noSystemd] this machine does not run systemd, so its services cannot be shown or changed here. Use the tools of its init system`;
  if (!managesMachine(paths))
    return msg`[system.sharedMachine] this node shares its machine with others (its data is not in the usual folder), so it does not change the services of the machine. Use systemctl`;
  return undefined;
}

/** Parses the output of `systemctl show`, which has one paragraph per unit. */
export function parseUnitStates(text: string): UnitState[] {
  return text
    .trim()
    .split('\n\n')
    .map((paragraph) => {
      const value = (key: string) => new RegExp(`^${key}=(.*)$`, 'm').exec(paragraph)?.[1] || undefined;
      const isInstalled = value('LoadState') !== 'not-found';
      const isFinishedOneshot = value('Type') === 'oneshot' && value('SubState') === 'dead';
      return {
        description: value('Description') ?? '',
        isInstalled,
        state: value(isFinishedOneshot ? 'Result' : 'SubState') ?? 'unknown',
        activeState: value('ActiveState') ?? 'unknown',
        unitState: isInstalled ? (value('UnitFileState') ?? 'unknown') : 'not-found',
      };
    });
}

/** Returns the states of the units by name, or an empty map without systemd. */
export async function readUnitStates(units: readonly string[]): Promise<Map<string, UnitState>> {
  if (!hasSystemd()) return new Map();
  const properties = '--property=Description,LoadState,ActiveState,SubState,UnitFileState,Type,Result';
  const { stdout } = await run('systemctl', ['show', properties, '--', ...units], { timeout: 10_000 });
  return new Map(parseUnitStates(stdout).map((state, index) => [units[index] ?? '', state]));
}
