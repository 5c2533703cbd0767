/** Runs LVM commands, parses their reports into rows and translates their errors. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError } from '../../host/process/exec.ts';
import { runTool, type Tool } from '../../host/process/tools.ts';
import { deadline } from '../../util/deadline.ts';
import { cachedInOperation, clearOperationCache } from '../../util/operation-cache.ts';
import { imageInUseError } from '../core/errors.ts';
import { hasBlockedMap, sparePaths, unreachableDevices, withPartitions } from '../hardware/san/lvm-filter.ts';
import { readSanDevices } from '../hardware/san/topology.ts';

const queryTimeout = deadline(120_000, 'fixed');
const changeTimeout = deadline(120_000, 'progress');
/** Filter patterns that skip guest disk devices, whose volume groups do not belong to the node. */
const rejectGuestDisks = '"r|^/dev/zd|","r|^/dev/rbd|","r|^/dev/nbd|"';

/**
 * Returns a setting that skips guest disks and the devices `skipped`, and keeps the administrator's filters. `current` is the output of
 * `lvmconfig`. A device must pass both `filter` and `global_filter`, so an unused one is preferred. Within one
 * filter, a pattern that accepts any alias of a device overrides the rejection.
 */
export function deviceFilter(current: string, skipped: readonly string[] = []): string {
  const rejected = [rejectGuestDisks, ...skipped.map((device) => `"r|^/dev/${device}$|"`)].join(',');
  const patternsOf = (key: string) => new RegExp(`^${key}=\\[?(.*?)\\]?$`, 'm').exec(current)?.[1] ?? '';
  const unused = ['filter', 'global_filter'].find((key) => ['', '"a|.*|"'].includes(patternsOf(key)));
  return unused ? `${unused}=[${rejected}]` : `filter=[${rejected},${patternsOf('filter')}]`;
}

/** How long the filters from lvm.conf are cached. */
const filterTtlMs = 30_000;
let cachedFilter: { readonly current: string; readonly readAt: number } | undefined;

/** Returns the LVM configuration overrides. Times are reported in seconds since the epoch. */
async function configuration(skipped: readonly string[], ignoresWwids: boolean): Promise<string> {
  if (!cachedFilter || performance.now() - cachedFilter.readAt > filterTtlMs) {
    const args = ['--typeconfig', 'full', 'devices/filter', 'devices/global_filter'];
    const { stdout } = await runTool('lvmconfig', args, { timeout: queryTimeout });
    cachedFilter = { current: stdout, readAt: performance.now() };
  }
  const wwids = ignoresWwids ? ' multipath_wwids_file=""' : '';
  // By default, the LVM of Debian 13 moves the error messages of a JSON report from stderr into the report.
  return `devices { ${deviceFilter(cachedFilter.current, withPartitions(skipped))}${wwids} } report { time_format="%s" } log { report_command_log=0 }`;
}

/**
 * Runs an LVM command such as `lvcreate` or `vgs`. Rejects with RyokanError for errors that the user can fix.
 */
export async function lvm(command: Tool, args: readonly string[]): Promise<string> {
  const isReport = /^(?:lv|vg|pv)s$/.test(command);
  // Run commands that change LVM state in their own process group. Killing such a command midway could leave
  // devices suspended, and any access to those devices would then block forever.
  const options = { timeout: isReport ? queryTimeout : changeTimeout, ownProcessGroup: !isReport };
  const work = async () => {
    const luns = readSanDevices();
    const runWithout = async (skipped: readonly string[]) =>
      (
        await runTool(
          command,
          ['--config', await configuration(skipped, hasBlockedMap(luns)), ...args],
          options,
        )
      ).stdout;
    // A disk that the caller names must be scanned, whichever path of its LUN it is.
    const spare = [...sparePaths(luns)].map(([device, used]) =>
      args.includes(`/dev/${device}`) ? used : device,
    );
    const unreachable = unreachableDevices(luns);
    const skipped = [...spare, ...unreachable];
    if (unreachable.length > 0 && !isReport && (await namesPartialGroup(args, skipped)))
      return runWithout(spare);
    return runWithout(skipped).catch((error: unknown) => {
      // The group may be on a LUN whose paths are about to return, so its own commands wait for them.
      if (unreachable.length > 0 && error instanceof ExecError && groupNotFound.test(error.stderr))
        return runWithout(spare);
      throw error;
    });
  };
  try {
    if (isReport) return await cachedInOperation([command, ...args].join(' '), work);
    return await work().finally(clearOperationCache);
  } catch (error) {
    throw error instanceof ExecError ? await translateError(error) : error;
  }
}

/**
 * Returns true if `args` name a volume group that is incomplete without the devices `skipped`, one of its volumes,
 * or a disk that may belong to it. A command such as `lvremove` would record the skipped disks as missing, and all
 * nodes would refuse to activate their volumes until an administrator runs `vgextend --restoremissing`.
 */
async function namesPartialGroup(args: readonly string[], skipped: readonly string[]): Promise<boolean> {
  const query = ['--reportformat', 'json', '--options', 'vg_name', '--select', 'vg_missing_pv_count>0'];
  const { stdout } = await runTool('vgs', ['--config', await configuration(skipped, false), ...query], {
    timeout: queryTimeout,
  });
  return readReport<'vg_name'>(stdout).some(({ vg_name: group }) =>
    args.some((arg) => arg.startsWith('/dev/') || arg.split('/')[0] === group),
  );
}

const groupNotFound = /Volume group (?:name )?"([^"]+)" (?:not found|has invalid characters)/;

async function translateError(error: ExecError): Promise<unknown> {
  const { stderr } = error;
  const group = groupNotFound.exec(stderr)?.[1];
  if (group !== undefined) {
    return new RyokanError(
      'state',
      msg`[storage.noVolumeGroup] the volume group '${group}' does not exist on this node`,
      { cause: error },
    );
  }
  const duplicate = /Multiple VGs found with the same name: skipping (\S+)/.exec(stderr)?.[1];
  if (duplicate !== undefined) {
    return new RyokanError(
      'state',
      msg`[storage.duplicateVolumeGroup] several volume groups are named '${duplicate}'. Find their disks with 'pvs -o +vg_uuid'. Unmap or unplug those of another host, or run 'vgrename UUID NAME' if that host is gone`,
      { cause: error },
    );
  }
  if (/in use|is used by another device/i.test(stderr)) {
    const volume = /Logical volume ([^\s/]+\/[^\s/]+) /.exec(stderr)?.[1];
    return imageInUseError(volume && `/dev/${volume}`, error);
  }
  if (/insufficient free space|insufficient suitable/i.test(stderr)) {
    return new RyokanError(
      'no-space',
      msg`[storage.fullWith] the storage is full: ${stderr.trim().split('\n').at(-1) ?? ''}`,
      { cause: error },
    );
  }
  return error;
}

type Row<Field extends string> = Readonly<Record<Field, string>>;

/** Returns the rows of `lvs`, `vgs` or `pvs` with the given fields as strings. Sizes are in bytes. */
export async function lvmReport<Field extends string>(
  command: 'lvs' | 'vgs' | 'pvs',
  fields: readonly Field[],
  ...what: readonly string[]
): Promise<Row<Field>[]> {
  const format = ['--reportformat', 'json', '--units', 'b', '--nosuffix', '--options', fields.join(',')];
  // A report blocks while the volume group is being modified.
  return readReport<Field>(await lvm(command, [...format, ...what]));
}

export function readReport<Field extends string>(json: string): Row<Field>[] {
  const { report } = JSON.parse(json) as { report: readonly Readonly<Record<string, Row<Field>[]>>[] };
  return report.flatMap((part) => Object.values(part).flat());
}
