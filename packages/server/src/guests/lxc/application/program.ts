/** Merges the settings of an image with the container's options, by the rules of `docker run`. */
import { constants } from 'node:os';
import { posix } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { LxcConfig } from '@ryokan/api/schema/lxc-config.ts';
import { distinctVariables } from '@ryokan/api/schema/lxc-formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { hostId, type IdRange } from '../../../host/process/user-namespace.ts';
import { type ImageSettings, parseImageSettings } from './image-settings.ts';
import { commandOf, rawValues } from './kind.ts';

/** Reads the container's files, which are untrusted. */
export interface AccountFiles {
  read(path: string): string | undefined;
}

export interface Account {
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
  readonly home: string;
}

export interface Program extends Omit<Account, 'home'> {
  readonly command: readonly string[];
  /** `NAME=value` pairs, one per name. */
  readonly env: readonly string[];
  readonly workdir: string;
  readonly volumes: readonly string[];
  readonly stopSignal: number;
}

const defaultPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export function requireImageSettings(config: Pick<LxcConfig, 'oci-config'>): ImageSettings {
  const image = parseImageSettings(config['oci-config'] ?? '');
  if (image) return image;
  throw new RyokanError(
    'parameter',
    msg`[application.settingsDamaged] the settings of the image ('oci-config') are damaged. Update the image, or restore the container`,
  );
}

/** Throws if the user or group does not exist in the container. */
export function mergeProgram(
  image: ImageSettings,
  config: LxcConfig,
  hostname: string,
  files: AccountFiles,
): Program {
  const raw = (key: string) => rawValues(config, `init.${key}`).at(-1);
  const [user = '', group = ''] = (raw('uid') ?? config['run-as'] ?? image.User).split(':');
  const { home, groups, ...ids } = accountOf(user, raw('gid') ?? group, files);
  // The program's output is a terminal, for which Docker sets this TERM too.
  const defaults = [
    `PATH=${defaultPath}`,
    `HOSTNAME=${hostname}`,
    `HOME=${home}`,
    'TERM=xterm',
    'container=lxc',
  ];
  return {
    ...ids,
    groups: [...new Set([...groups, ...(raw('groups')?.split(',') ?? []).flatMap((id) => idOf(id) ?? [])])],
    command: commandOf(image, config),
    env: mergeVariables(defaults, mergedEnv(image, config), rawValues(config, 'environment')),
    workdir: posix.resolve('/', raw('cwd') ?? config.workdir ?? image.WorkingDir),
    volumes: image.Volumes,
    stopSignal: stopSignalOf(image, config) ?? constants.signals.SIGTERM,
  };
}

/** Omits the supplementary groups that the container's ID map lacks. Throws if it lacks the user or the group. */
export function withinIdMap(program: Program, ids: readonly IdRange[]): Program {
  const { uid, gid, groups } = program;
  if (hostId(ids, uid, 'user') !== undefined && hostId(ids, gid, 'group') !== undefined)
    return { ...program, groups: groups.filter((id) => hostId(ids, id, 'group') !== undefined) };
  throw new RyokanError(
    'parameter',
    msg`[application.unmappedUser] the program runs as user ${String(uid)} and group ${String(gid)}, which is outside the ID range of the container. Choose IDs below 65536 with the option 'run-as'`,
  );
}

export const mergedEnv = (image: ImageSettings, { env }: Pick<LxcConfig, 'env'>): string[] =>
  mergeVariables(image.Env, env?.split('\0') ?? []);

const mergeVariables = (...lists: (readonly string[])[]): string[] =>
  distinctVariables(lists.flat().filter((variable) => variable.indexOf('=') > 0));

/** Whether a variable can be written as a line of an LXC config or a guest config. */
export const fitsConfigLine = (variable: string): boolean => /^\w[\w.-]*=[\t\P{Cc}]*$/u.test(variable);

const realtimeSignals = { MIN: 34, MAX: 64 };

/** Accepts the forms of Docker's STOPSIGNAL: `SIGINT`, `int`, `2` and `SIGRTMIN+3`. */
export function stopSignalOf(
  image: ImageSettings,
  config: Pick<LxcConfig, 'stop-signal'>,
): number | undefined {
  const name = (config['stop-signal'] ?? image.StopSignal).toUpperCase().replace(/^SIG/, '');
  const [, end, offset = '0'] = /^RT(MIN|MAX)([+-]\d+)?$/.exec(name) ?? [];
  const named = Object.entries(constants.signals).find(([known]) => known === `SIG${name}`)?.[1];
  const number =
    end === 'MIN' || end === 'MAX' ? realtimeSignals[end] + Number(offset) : (named ?? idOf(name));
  return number && number > 0 && number <= realtimeSignals.MAX ? number : undefined;
}

/** 2^32 - 1 is not an ID: it tells system calls to leave the ID unchanged. */
const idOf = (text = ''): number | undefined =>
  /^\d{1,10}$/.test(text) && Number(text) < 2 ** 32 - 1 ? Number(text) : undefined;

/** A number needs no entry in passwd(5) or group(5). An explicit group replaces all groups of the user. */
function accountOf(user: string, group: string, files: AccountFiles): Account {
  const entries = (path: string) => (files.read(path) ?? '').split('\n').map((line) => line.split(':'));
  const find = (lines: string[][], wanted: string) =>
    lines.find(([name, , id]) => (idOf(wanted) === undefined ? name === wanted : idOf(id) === idOf(wanted)));
  const [name, , listedUid, listedGid, , listedHome] = find(entries('/etc/passwd'), user || '0') ?? [];
  const uid = idOf(user || '0') ?? idOf(listedUid);
  const allGroups = entries('/etc/group');
  const gid = group === '' ? (idOf(listedGid) ?? 0) : (idOf(group) ?? idOf(find(allGroups, group)?.[2]));
  if (uid === undefined || gid === undefined)
    throw new RyokanError(
      'parameter',
      msg`[application.unknownUser] the user or group ${JSON.stringify((uid === undefined ? user : group).slice(0, 64))} does not exist in the container. Choose another one with the option 'run-as'`,
    );
  const memberships = allGroups
    .filter(([, , , members]) => group === '' && name !== undefined && members?.split(',').includes(name))
    .flatMap(([, , id]) => idOf(id) ?? []);
  return { uid, gid, groups: [gid, ...memberships], home: listedHome?.split('\0')[0] || '/' };
}
