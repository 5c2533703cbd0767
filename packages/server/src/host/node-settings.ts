/**
 * Reads and writes DATA/node.json, which holds the options given to `./ryokan up` and settings that change at
 * runtime.
 */
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { writeFileAtomic } from './files.ts';
import { isGuestOnlyBridge } from './net/guest-bridge.ts';
import type { DataPaths } from './paths.ts';
import { controlGroupName } from './process/cgroup-name.ts';

export interface NodeSettings {
  readonly node: string;
  readonly listen: string;
  readonly port: number;
  /** Accelerator for guests. `auto` uses the result of the self-test. */
  readonly accelerator: 'auto' | 'kvm' | 'tcg';
  /** Name of the parent cgroup of the node's guests. */
  readonly controlGroup: string;
  /** Mount point of the config file system, or undefined to not mount it. */
  readonly configFolder?: string | undefined;
  /** Identity or path of the watchdog for high availability. If undefined, the best available one is used. */
  readonly watchdog?: string | undefined;
  /** Identity of the watchdog that successfully reset this machine in a test. */
  readonly testedWatchdog?: string | undefined;
  /** Time until the reset in that test, in seconds. Absent if the test could not record it. */
  readonly watchdogSeconds?: number | undefined;
  /** npm packages in the `drivers` directory from which the node loads storage drivers. */
  readonly storageDrivers?: readonly string[];
}

/** A node with the default data directory mounts its config at the standard Proxmox VE path. */
const defaultDirs = { data: '/var/lib/ryokan', config: '/etc/pve' };

/**
 * Returns true if this node has the machine to itself. Nodes with a non-default data directory, as in tests
 * and `./ryokan lab`, share the machine with other nodes.
 */
export const ownsMachine = ({ root }: DataPaths): boolean => root === defaultDirs.data;

export const labWatchdogSuffix = '.watchdog';

/** Only `./ryokan lab` gives a node an emulated watchdog, which is a socket with this suffix. */
export const isLabNode = ({ watchdog }: Pick<NodeSettings, 'watchdog'>): boolean =>
  watchdog?.endsWith(labWatchdogSuffix) ?? false;

export function readSettings(paths: DataPaths): NodeSettings {
  const stored = JSON.parse(readFileSync(paths.nodeJson, 'utf8')) as Partial<NodeSettings>;
  if ('renamingTo' in stored)
    throw new Error(
      `a rename of the node was interrupted; run 'ryokan rename-node ${String(stored.renamingTo)}' again`,
    );
  const node = stored.node ?? 'localhost';
  return {
    node,
    listen: stored.listen ?? '0.0.0.0',
    port: stored.port ?? 8006,
    accelerator: stored.accelerator ?? 'auto',
    controlGroup: controlGroupName(paths, node),
    configFolder: stored.configFolder ?? (paths.root === defaultDirs.data ? defaultDirs.config : undefined),
    watchdog: stored.watchdog,
    testedWatchdog: stored.testedWatchdog,
    watchdogSeconds: stored.watchdogSeconds,
    ...(stored.storageDrivers ? { storageDrivers: stored.storageDrivers } : {}),
  };
}

/** Updates the given settings and preserves the rest of the file. */
export async function changeSettings(paths: DataPaths, change: Partial<NodeSettings>): Promise<void> {
  const stored = JSON.parse(readFileSync(paths.nodeJson, 'utf8')) as Partial<NodeSettings>;
  await writeFileAtomic(paths.nodeJson, `${JSON.stringify({ ...stored, ...change }, null, 2)}\n`);
}

/**
 * Returns the address at which clients reach the node. For a wildcard listen address, that is the machine's
 * first non-loopback IPv4 address. A guest-only bridge is the last choice, because other machines cannot reach it.
 */
export function nodeAddress({ listen }: Pick<NodeSettings, 'listen'>): string {
  if (listen !== '0.0.0.0' && listen !== '::') return listen;
  const own = Object.entries(networkInterfaces())
    .flatMap(([name, list = []]) => list.map((entry) => ({ name, ...entry })))
    .filter(({ internal, family }) => !internal && family === 'IPv4');
  return (own.find(({ name }) => !isGuestOnlyBridge(name)) ?? own[0])?.address ?? '127.0.0.1';
}
