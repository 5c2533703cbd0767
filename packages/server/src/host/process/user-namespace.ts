/**
 * Creates user namespaces with custom ID maps, for programs that must run as a container's root user without
 * any privileges on the host. The daemon runs as root and writes the maps directly, so /etc/subuid does not
 * apply.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, writeFileSync } from 'node:fs';

export type IdKind = 'user' | 'group';

/** One lxc.idmap entry. Maps `count` IDs starting at `container` to the host IDs starting at `host`. */
export interface IdRange {
  readonly container: number;
  readonly host: number;
  readonly count: number;
  /** If absent, the range applies to both users and groups. */
  readonly kind?: IdKind;
}

/** Returns the ranges that apply to the given kind of ID. */
export const rangesOf = (ids: readonly IdRange[], kind: IdKind): IdRange[] =>
  ids.filter((range) => range.kind === undefined || range.kind === kind);

/**
 * Maps a container ID to its host ID. An empty `ids` is the identity mapping. Returns undefined for an
 * unmapped ID.
 */
export function hostId(ids: readonly IdRange[], id: number, kind: IdKind): number | undefined {
  if (ids.length === 0) return id;
  const range = rangesOf(ids, kind).find(({ container, count }) => id >= container && id < container + count);
  return range && range.host + id - range.container;
}

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** Returns the host UID and GID of the container's root user, or undefined if either is unmapped. */
export function rootOwner(ids: readonly IdRange[]): Owner | undefined {
  const [uid, gid] = [hostId(ids, 0, 'user'), hostId(ids, 0, 'group')];
  return uid === undefined || gid === undefined ? undefined : { uid, gid };
}

/**
 * Calls `work` with the file descriptor of a new user namespace, which can be passed to `nsenter`. Closes the
 * descriptor afterwards.
 */
export async function withUserNamespace<T>(
  ids: readonly IdRange[],
  work: (namespace: number) => Promise<T>,
): Promise<T> {
  const namespace = await openUserNamespace(ids);
  try {
    return await work(namespace);
  } finally {
    closeSync(namespace);
  }
}

/**
 * Creates a user namespace and returns its file descriptor. A `cat` process keeps the namespace alive until
 * the descriptor is open. The echo from `cat` signals that `unshare` has finished creating the namespace.
 */
async function openUserNamespace(ids: readonly IdRange[]): Promise<number> {
  const holder = spawn('/usr/bin/unshare', ['--user', '/usr/bin/cat'], { stdio: ['pipe', 'pipe', 'pipe'] });
  let stderrText = '';
  holder.stderr.on('data', (data) => {
    stderrText += String(data);
  });
  holder.stdin.on('error', () => {});
  const failed = Promise.race([once(holder, 'error'), once(holder, 'close')]).then(([reason]: unknown[]) => {
    throw new Error(`cannot make a user namespace: ${stderrText.trim() || String(reason)}`);
  });
  failed.catch(() => {});
  try {
    holder.stdin.write('\n');
    await Promise.race([once(holder.stdout, 'data'), failed]);
    for (const [kind, file] of [
      ['user', 'uid_map'],
      ['group', 'gid_map'],
    ] as const) {
      const lines = rangesOf(ids, kind).map(
        ({ container, host, count }) => `${container} ${host} ${count}\n`,
      );
      writeFileSync(`/proc/${holder.pid}/${file}`, lines.join(''));
    }
    return openSync(`/proc/${holder.pid}/ns/user`, 'r');
  } finally {
    holder.stdin.end();
  }
}
