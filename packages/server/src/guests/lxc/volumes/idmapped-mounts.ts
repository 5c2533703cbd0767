/**
 * ID-mapped mounts for the `idmap` option of a mount point. The mount translates on-disk IDs, so that several
 * containers, or a container and the host, can each own the same files. Calls mount_setattr(2) directly,
 * because no Debian 12 tool exposes it.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../../../host/process/exec.ts';
import {
  hostId,
  type IdKind,
  type IdRange,
  rangesOf,
  withUserNamespace,
} from '../../../host/process/user-namespace.ts';
import { systemCalls } from '../hotplug/move-mount.ts';

/**
 * Returns the mapping from on-disk IDs to host IDs, given the container's ID ranges `ids`. `idmap` is either
 * `passthrough`, meaning that the disk stores the container's own IDs, or a list of exceptions
 * `u:CONTAINER:DISK:COUNT;g:…`. IDs that no exception covers are not translated.
 */
export function mountIds(ids: readonly IdRange[], idmap: string): IdRange[] {
  if (idmap === 'passthrough') return [...ids];
  const exceptions = idmap.split(';').map((entry) => {
    const [letter, container = 0, disk = 0, count = 0] = entry
      .split(':')
      .map((part, i) => (i ? Number(part) : part));
    return { kind: letter === 'u' ? 'user' : 'group', container: +container, disk: +disk, count: +count };
  });
  return (['user', 'group'] as const).flatMap((kind) =>
    rangesOf(ids, kind).flatMap((range) =>
      applyExceptions(
        range,
        exceptions.filter((exception) => exception.kind === kind),
        kind,
      ),
    ),
  );
}

/**
 * Returns a mapping that gives the on-disk IDs of the container's root under this option. Used to set the
 * owner of a new file system.
 */
export function rootOnDisk(ids: readonly IdRange[], idmap: string | undefined): readonly IdRange[] {
  if (idmap === undefined || ids.length === 0) return ids;
  const onDisk = mountIds(ids, idmap);
  return (['user', 'group'] as const).flatMap((kind) => {
    const root = hostId(ids, 0, kind);
    const range = rangesOf(onDisk, kind).find(
      ({ host, count }) => root !== undefined && root >= host && root < host + count,
    );
    return range && root !== undefined
      ? [{ container: 0, host: range.container + root - range.host, count: 1, kind }]
      : [];
  });
}

interface Exception {
  readonly container: number;
  readonly disk: number;
  readonly count: number;
}

/**
 * Applies the exceptions to a range. Splits the range at every exception boundary, so that each piece is
 * either entirely inside one exception or outside all of them.
 */
function applyExceptions(range: IdRange, exceptions: readonly Exception[], kind: IdKind): IdRange[] {
  const end = range.container + range.count;
  const boundaries = exceptions.flatMap(({ container, count }) => [container, container + count]);
  const cuts = [...new Set([range.container, end, ...boundaries])]
    .filter((cut) => cut >= range.container && cut <= end)
    .sort((a, b) => a - b);
  return cuts.slice(0, -1).map((from, i) => {
    const host = range.host + from - range.container;
    const inside = exceptions.find(
      (exception) => from >= exception.container && from < exception.container + exception.count,
    );
    const disk = inside ? inside.disk + from - inside.container : host;
    return { container: disk, host, count: (cuts[i + 1] ?? end) - from, kind };
  });
}

const openTree = 428;
const moveMount = 429;
const mountSetattr = 442;

/**
 * Perl script that replaces a mount with an ID-mapped clone, because the kernel can only ID-map a mount that
 * is not attached yet. Arguments: the setns and umount2 system call numbers, a PID in the mount namespace,
 * and the path. File descriptor 3 is the user namespace.
 */
const idmapScript = String.raw`
use strict;
my ($setns, $umount2, $pid, $path) = @ARGV;
$_ += 0 for ($setns, $umount2);
my ($here, $recursive, $empty_path, $clone, $cloexec) = (-100, 0x8000, 0x1000, 1, 0x80000);
open(my $ns, '<', "/proc/$pid/ns/mnt") or die "$!\n";
syscall($setns, fileno($ns), 0x20000) == 0 or die "setns: $!\n";
my $tree = syscall(${openTree}, $here, $path, $clone | $cloexec | $recursive);
die "open_tree: $!\n" if $tree < 0;
my ($none, $attributes) = ('', pack('Q4', 0x100000, 0, 0, 3));
syscall(${mountSetattr}, $tree, $none, $empty_path | $recursive, $attributes, length $attributes) == 0 or die "mount_setattr: $!\n";
syscall($umount2, $path, 2) == 0 or die "umount: $!\n";
syscall(${moveMount}, $tree, $none, $here, $path, 4) == 0 or die "move_mount: $!\n";
`;

/** Applies the `idmap` option to the mount at `path` in the mount namespace of `pid`. */
export async function translateOwners(
  { pid, path, key }: { readonly pid: number; readonly path: string; readonly key: string },
  ids: readonly IdRange[],
  idmap: string | undefined,
): Promise<void> {
  // A privileged container uses host IDs, so there is nothing to translate.
  if (idmap === undefined || ids.length === 0) return;
  const { setns, umount2 } = systemCalls();
  const args = ['-e', idmapScript, '--', ...[setns, umount2, pid].map(String), path];
  try {
    await withUserNamespace(mountIds(ids, idmap), (namespace) =>
      run('/usr/bin/perl', args, { files: [namespace], timeout: 30_000 }),
    );
  } catch (cause) {
    const reason = cause instanceof ExecError ? cause.stderr.trim() : String(cause);
    throw new RyokanError(
      'unsupported',
      msg(
        'lxc.idmapFailed',
      )`${key}: the owners of its files cannot be translated by 'idmap' (${reason}). Its file system may not support that; remove the option.`,
      { cause, context: { key } },
    );
  }
}
