/**
 * ID-mapped mounts for the `idmap` option of a mount point. The mount translates on-disk IDs. Several
 * containers, or a container and the host, can then each appear as the owner of the same files.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { idmapMount } from '../../../host/native/helper.ts';
import { ExecError } from '../../../host/process/exec.ts';
import {
  hostId,
  type IdKind,
  type IdRange,
  rangesOf,
  withUserNamespace,
} from '../../../host/process/user-namespace.ts';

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
 * Returns an ID mapping that maps the container's root user to its on-disk IDs, taking the `idmap` option
 * into account. Used to set the owner of a new file system.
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

/** Applies the `idmap` option to the mount at `path` in the mount namespace of `pid`. */
export async function translateOwners(
  { pid, path, key }: { readonly pid: number; readonly path: string; readonly key: string },
  ids: readonly IdRange[],
  idmap: string | undefined,
): Promise<void> {
  // A privileged container uses host IDs, so there is nothing to translate.
  if (idmap === undefined || ids.length === 0) return;
  try {
    await withUserNamespace(mountIds(ids, idmap), (namespace) => idmapMount(pid, path, namespace));
  } catch (cause) {
    const reason = cause instanceof ExecError ? cause.stderr.trim() : String(cause);
    throw new RyokanError(
      'unsupported',
      msg`[lxc.idmapFailed] ${key}: the owners of its files cannot be translated by 'idmap' (${reason}). Its file system may not support that; remove the option`,
      { cause, context: { key } },
    );
  }
}
