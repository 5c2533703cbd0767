/**
 * Inspects a node from outside the daemon, including its data directory, its settings and whether it is
 * running.
 */
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { readTextIfPresent, writeFileAtomic } from '@ryokan/server/host/files.ts';
import { defaultApiPort } from '@ryokan/server/host/net/ports.ts';
import { type DataPaths, dataPaths } from '@ryokan/server/host/paths.ts';
import { type ProcessId, readPidFileAcrossNamespaces } from '@ryokan/server/host/process/pidfile.ts';
import { ownPid } from '@ryokan/server/host/process/procfs.ts';
import { Problem } from './terminal.ts';

export const defaultDataDir = '/var/lib/ryokan';

/**
 * Allows the service to create a node, once. The Debian package creates this file when it is first installed.
 * The node is not created at that time, because all machines made from an image would share its keys.
 */
export const firstStartMarker = '/etc/ryokan/first-start';

/** Stored in DATA/node.json. The other keys in that file belong to the daemon and are preserved. */
export interface NodeSettings {
  readonly node: string;
  readonly listen: string;
  readonly port: number;
}

/** Content of DATA/run/ready, which the daemon writes once it accepts requests. */
export interface Ready {
  readonly url: string;
  readonly pid: number;
  readonly node: string;
  /** As of the start of the daemon. */
  readonly isRecoveryKeyClaimed?: boolean;
}

/**
 * Returns the data paths for `dataDir`. As in the other commands, it defaults to RYOKAN_DATA and then to the
 * default directory.
 */
export function pathsOf(dataDir: string | undefined): DataPaths {
  return dataPaths(resolve(dataDir ?? (process.env.RYOKAN_DATA || defaultDataDir)));
}

export function daemonPidFile(paths: DataPaths): string {
  return join(paths.run, 'daemon.pid');
}

/** Returns the daemon process that is running on this data directory, if any. */
export function runningDaemon(paths: DataPaths): ProcessId | undefined {
  return readPidFileAcrossNamespaces(daemonPidFile(paths));
}

/** Returns true for a node with its own PID namespace, as in a lab. The PID files of its guests are not valid here. */
export const isInOtherNamespace = ({ pid }: ProcessId): boolean => (ownPid(pid) ?? pid) !== pid;

export function assertGuestsVisible(paths: DataPaths): void {
  const daemon = runningDaemon(paths);
  if (daemon && isInOtherNamespace(daemon))
    throw new Problem(
      `the node runs in another PID namespace, so this command cannot see its guests; run 'ryokan pvenode stopall --data ${paths.root}'`,
    );
}

/** Returns the ready file of the daemon with this `pid`, or undefined while that daemon is still starting. */
export function readReady(paths: DataPaths, pid: number): Ready | undefined {
  try {
    const ready = JSON.parse(readTextIfPresent(paths.ready) ?? 'null') as Ready | null;
    return ready && [pid, ownPid(pid)].includes(ready.pid) ? ready : undefined;
  } catch {
    // The file is not readable by this user or is only partially written.
    return undefined;
  }
}

/** Returns the stored settings, or undefined if the data directory has not been initialized. */
export function storedSettings(paths: DataPaths): Record<string, unknown> | undefined {
  const text = readTextIfPresent(paths.nodeJson);
  if (text === undefined) return undefined;
  try {
    return JSON.parse(text) as Record<string, unknown>;
  } catch (cause) {
    throw new Problem(`${paths.nodeJson} is not JSON (${String(cause)}); mend it or remove it`);
  }
}

export interface RequestedSettings {
  readonly node?: string;
  readonly listen?: string;
  readonly port?: string;
}

/**
 * Resolves each setting from the request, then the stored value, then the default. Throws a `Problem` if a
 * value is invalid.
 */
export function decideSettings(
  requested: RequestedSettings,
  stored: Readonly<Record<string, unknown>> | undefined,
): NodeSettings {
  const node = requested.node ?? (stored?.node as string | undefined) ?? defaultNodeName();
  if (!/^[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?$/.test(node)) {
    throw new Problem(
      `'${node}' is no node name: up to 63 letters, digits and inner hyphens; choose one with --node`,
      2,
    );
  }
  if (stored?.node !== undefined && stored.node !== node) {
    throw new Problem(
      `this data folder belongs to node '${String(stored.node)}' and cannot be renamed to '${node}' with --node; use 'ryokan rename-node' or another --data`,
    );
  }
  const port = Number(requested.port ?? stored?.port ?? defaultApiPort);
  if (!Number.isInteger(port) || port < 1 || port > 65_535) {
    throw new Problem(`--port takes a number from 1 to 65535, not '${requested.port}'`, 2);
  }
  return {
    node,
    listen: requested.listen ?? (stored?.listen as string | undefined) ?? defaultListen(),
    port,
  };
}

/** Returns the short host name, replacing characters that are not valid in a node name. */
function defaultNodeName(): string {
  return (hostname().split('.')[0] ?? '').replace(/[^a-zA-Z0-9-]/g, '-').replace(/^-+|-+$/g, '') || 'ryokan';
}

/** Returns the wildcard address. `::` also accepts IPv4, but requires a kernel with IPv6 support. */
function defaultListen(): string {
  return readTextIfPresent('/proc/net/if_inet6') ? '::' : '0.0.0.0';
}

/**
 * Writes node.json if the settings changed. Returns the previous content for rollback, or undefined if
 * nothing was written.
 */
export async function storeSettings(
  paths: DataPaths,
  settings: NodeSettings,
): Promise<{ former: string | undefined } | undefined> {
  const former = readTextIfPresent(paths.nodeJson);
  const text = `${JSON.stringify({ ...storedSettings(paths), ...settings }, null, 2)}\n`;
  if (text === former) return undefined;
  await writeFileAtomic(paths.nodeJson, text, { mode: 0o644 });
  return { former };
}
