/** Scans remote servers and local disks for resources that a storage could use. Every query has a timeout. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError } from '../../../host/process/exec.ts';
import { runTool, type Tool } from '../../../host/process/tools.ts';
import { lvmReport } from '../../tools/lvm.ts';
import { zfsRows } from '../../tools/zfs.ts';

const scanTimeoutMs = 10_000;

/** Runs a tool that queries a server, and reports its failure as a problem with that server. */
async function queryServer(
  tool: Tool,
  args: readonly string[],
  server: string,
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  // Some of these tools print errors to stdout, so keep the last line of any output.
  let last = '';
  const onLine = (line: string) => {
    if (line.trim() !== '') last = line.trim();
  };
  try {
    const environment = { ...process.env, LC_ALL: 'C.UTF-8', ...env };
    return (await runTool(tool, args, { timeout: scanTimeoutMs, env: environment, onLine })).stdout;
  } catch (cause) {
    if (!(cause instanceof ExecError)) throw cause;
    const reason = last || 'no answer';
    throw new RyokanError(
      'failed',
      msg`[storage.scanFailed] the server ${server} cannot be scanned: ${reason}`,
      {
        cause,
      },
    );
  }
}

export async function nfsExports(server: string): Promise<{ path: string; options: string }[]> {
  return readNfsExports(await queryServer('showmount', ['--no-headers', '--exports', server], server));
}

/** Parses lines such as `/srv/disks 10.0.0.0/8,192.0.2.1`. */
export function readNfsExports(text: string): { path: string; options: string }[] {
  return text.split('\n').flatMap((line) => {
    const [, path, options] = /^(\/.*?)\s+(\S+)\s*$/.exec(line) ?? [];
    return path === undefined || options === undefined ? [] : [{ path, options }];
  });
}

export interface CifsLogin {
  readonly username?: string;
  readonly password?: string;
  readonly domain?: string;
}

export async function cifsShares(
  server: string,
  { username, password, domain }: CifsLogin,
): Promise<{ share: string; description: string }[]> {
  const login = username === undefined ? ['--no-pass'] : [`--user=${username}`];
  const workgroup = domain === undefined ? [] : [`--workgroup=${domain}`];
  // Pass the password in the environment, because arguments are visible in the process list.
  const env = username === undefined ? {} : { PASSWD: password ?? '' };
  const text = await queryServer(
    'smbclient',
    ['--grepable', `--list=${server}`, ...login, ...workgroup],
    server,
    env,
  );
  // Every server has an IPC share. If the output lacks that share, the listing failed, even though
  // smbclient(1) exits successfully.
  if (/^IPC\|/m.test(text)) return readCifsShares(text);
  throw new RyokanError(
    'failed',
    msg`[storage.noShareList] the server ${server} does not list its shares. Enter the name of the share, or check the user's rights`,
  );
}

/** Parses lines such as `Disk|backups|Nightly`. Skips printers and administrative shares (`IPC$`, `C$`). */
export function readCifsShares(text: string): { share: string; description: string }[] {
  return text.split('\n').flatMap((line) => {
    const [kind, share = '', ...rest] = line.split('|');
    return kind === 'Disk' && !share.endsWith('$') ? [{ share, description: rest.join('|') }] : [];
  });
}

/** Without `keepsRecords`, open-iscsi replaces its records of the portal's targets, including their credentials. */
export async function iscsiTargets(
  portal: string,
  { keepsRecords = false } = {},
): Promise<{ target: string; portal: string }[]> {
  const args = ['--mode', 'discovery', '--type', 'sendtargets', '--portal', portal];
  if (keepsRecords) args.push('--op', 'nonpersistent');
  return readIscsiTargets(await queryServer('iscsiadm', args, portal));
}

/**
 * Parses lines such as `192.0.2.1:3260,1 iqn.2003-01.org.example:disks`. There is one line per portal of a
 * target.
 */
export function readIscsiTargets(text: string): { target: string; portal: string }[] {
  const portals = new Map<string, string[]>();
  for (const line of text.split('\n')) {
    const [, portal, target] = /^(\S+:\d+),-?\d+\s+(\S+)\s*$/.exec(line) ?? [];
    if (portal !== undefined && target !== undefined)
      portals.set(target, [...(portals.get(target) ?? []), portal]);
  }
  return [...portals].map(([target, found]) => ({ target, portal: found.join(',') }));
}

export async function volumeGroups(): Promise<{ vg: string }[]> {
  return (await lvmReport('vgs', ['vg_name'])).map((row) => ({ vg: row.vg_name }));
}

export async function thinPools(group: string): Promise<{ lv: string }[]> {
  const rows = await lvmReport('lvs', ['lv_name', 'lv_attr'], group);
  return rows.filter((row) => row.lv_attr.startsWith('t')).map((row) => ({ lv: row.lv_name }));
}

/** Lists ZFS pools and datasets, excluding container volumes. */
export async function zfsPools(): Promise<{ pool: string }[]> {
  const rows = await zfsRows('zfs', ['name'], ['-t', 'filesystem']);
  return rows.filter(({ name }) => !/\/(sub|base)vol-\d+-/.test(name)).map(({ name }) => ({ pool: name }));
}
