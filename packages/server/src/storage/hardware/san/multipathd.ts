/** Controls multipath-tools. By default, it creates a device only for the WWIDs on its allow-list. */
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { runTool } from '../../../host/process/tools.ts';
import { deadline } from '../../../util/deadline.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import { kernelNameOf, stablePathOf } from './topology.ts';

const timeout = deadline(15_000, 'load');

export async function multipathd(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runTool('multipathd', args, {
    timeout,
    okCodes: [0, 1],
  });
  if (code === 0 && !/^(?:fail|timeout)\b/.test(stdout)) return stdout;
  throw new RyokanError(
    'state',
    msg`[san.multipathdFailed] 'multipathd ${args[0] ?? ''}' failed (${(stdout + stderr).trim().split('\n')[0] || code}). Check 'systemctl status multipathd'`,
  );
}

export const isAllowed = (wwid: string, root = '/'): boolean =>
  (readTextIfPresent(join(root, 'etc/multipath/wwids')) ?? '').split('\n').includes(`/${wwid}/`);

const noMapError = (wwid: string) =>
  new RyokanError(
    'state',
    msg`[san.noMap] no multipath device was created for LUN ${wwid}. Check that multipath.conf does not exclude it, and that nothing uses one of its paths`,
  );

export async function allowWwid(wwid: string): Promise<void> {
  await runTool('multipath', ['-a', '--', wwid], { timeout, okCodes: [0, 1] });
  // The command also succeeds if it takes the argument for the name of another device.
  if (!isAllowed(wwid)) throw noMapError(wwid);
}

/** Creates the multipath device of a LUN unless it exists, and waits for it. */
export async function ensureMap(wwid: string): Promise<void> {
  const exists = () => kernelNameOf(stablePathOf({ wwid, multipath: 'map' })) !== '';
  if (exists()) return;
  if (!isAllowed(wwid)) await allowWwid(wwid);
  await multipathd('reconfigure');
  if (!(await waitUntil(exists, { intervalMs: 100, timeoutMs: timeout.ms() }))) throw noMapError(wwid);
}

export interface CheckedPath {
  readonly isUsable: boolean;
  readonly checker: string | undefined;
  readonly hostWwpn: string | undefined;
  readonly targetWwpn: string | undefined;
}

/** Returns the results of multipathd's path checks, by kernel name. */
export async function readCheckedPaths(): Promise<Map<string, CheckedPath>> {
  const paths = new Map<string, CheckedPath>();
  for (const line of (await multipathd('show', 'paths', 'raw', 'format', '%d|%t|%T|%R|%r')).split('\n')) {
    const [device, state, checker, hostWwpn, targetWwpn] = line
      .split('|')
      .map((field) => (field.includes('undef') ? undefined : field.trim()));
    // A `ghost` path is on standby, and a pending check has no result yet.
    const isUsable = state === 'active' && ['ready', 'ghost', 'i/o pending', undefined].includes(checker);
    if (device) paths.set(device, { isUsable, checker, hostWwpn, targetWwpn });
  }
  return paths;
}
