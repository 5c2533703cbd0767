/** DATA/node.json: what `./ryokan up` was told, and settings that change while the node runs. */
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { writeFileAtomic } from './files.ts';
import type { DataPaths } from './paths.ts';
import { controlGroupName } from './process/cgroup-name.ts';

export interface NodeSettings {
  readonly node: string;
  readonly listen: string;
  readonly port: number;
  /** What runs the guests: `auto` is the result of the self-test. */
  readonly accelerator: 'auto' | 'kvm' | 'tcg';
  /** Name of the control group that holds those of its guests. */
  readonly controlGroup: string;
  /** Where the configuration appears as files; undefined: nowhere. */
  readonly configFolder?: string | undefined;
  /** Identity or path of the watchdog that high availability uses; undefined: the best that the machine has. */
  readonly watchdog?: string | undefined;
  /** Identity of the watchdog that has reset this machine in a test. */
  readonly testedWatchdog?: string | undefined;
  /** npm packages in the folder `drivers` whose storage drivers the node loads. */
  readonly storageDrivers?: readonly string[];
}

/** A node in the usual place shows its configuration where people look for it. */
const usualFolders = { data: '/var/lib/ryokan', config: '/etc/pve' };

/** Whether the machine is this node's own: nodes in other folders run beside one, in tests and in ./ryokan lab. */
export const ownsMachine = ({ root }: DataPaths): boolean => root === usualFolders.data;

export function readSettings(paths: DataPaths): NodeSettings {
  const stored = JSON.parse(readFileSync(paths.nodeJson, 'utf8')) as Partial<NodeSettings>;
  const node = stored.node ?? 'localhost';
  return {
    node,
    listen: stored.listen ?? '0.0.0.0',
    port: stored.port ?? 8006,
    accelerator: stored.accelerator ?? 'auto',
    controlGroup: controlGroupName(paths, node),
    configFolder: stored.configFolder ?? (paths.root === usualFolders.data ? usualFolders.config : undefined),
    watchdog: stored.watchdog,
    testedWatchdog: stored.testedWatchdog,
    ...(stored.storageDrivers ? { storageDrivers: stored.storageDrivers } : {}),
  };
}

/** Changes some of the settings and leaves the rest of the file as it is. */
export async function changeSettings(paths: DataPaths, change: Partial<NodeSettings>): Promise<void> {
  const stored = JSON.parse(readFileSync(paths.nodeJson, 'utf8')) as Partial<NodeSettings>;
  await writeFileAtomic(paths.nodeJson, `${JSON.stringify({ ...stored, ...change }, null, 2)}\n`);
}

/** Where others reach the node: for a wildcard address the machine's first own one. */
export function nodeAddress({ listen }: Pick<NodeSettings, 'listen'>): string {
  if (listen !== '0.0.0.0' && listen !== '::') return listen;
  const own = Object.values(networkInterfaces())
    .flatMap((list) => list ?? [])
    .find((one) => !one.internal && one.family === 'IPv4')?.address;
  return own ?? '127.0.0.1';
}

/** A name or an address as it stands in a URL. */
export const urlHost = (host: string): string => (host.includes(':') ? `[${host}]` : host);
