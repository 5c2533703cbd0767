/**
 * Prepares the first process of a container. An application starts through ryokan-init (packages/application-init),
 * which reads the merged settings from a file. Its variables therefore never reach LXC's config while LXC starts the
 * container, where they would also apply to hooks on the node. A system container with hooks gets its variables
 * in the same way.
 */
import { chmodSync, chownSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import { hasLineBreak, isVariable } from '@ryokan/api/schema/lxc-formats.ts';
import { installedPath } from '../../../host/install-layout.ts';
import { hostId } from '../../../host/process/user-namespace.ts';
import { defaultHostname, type LxcConfig } from '../config.ts';
import { leaseFileName, needsDhcpClient } from '../dhcp-client.ts';
import type { PreparedMount } from '../host-input.ts';
import type { ContainerStart } from '../lifecycle/start-host.ts';
import { parseNetDevice } from '../net-device.ts';
import { parseRawLines } from '../raw-lines.ts';
import { lxcRunPaths } from '../run-paths.ts';
import { ContainerTree } from '../setup/tree.ts';
import { commandOf, isApplication, netDevicesManagedByNode, rawValues, readsConsole } from './kind.ts';
import { visibleLimitLines } from './memory.ts';
import { maxOutputFileBytes, prepareOutput } from './output.ts';
import {
  fitsConfigLine,
  mergedEnv,
  mergeProgram,
  type Program,
  requireImageSettings,
  stopSignalOf,
  withinIdMap,
} from './program.ts';
import { seedVolumes } from './seed-volumes.ts';
import { watchStart } from './watch.ts';

export const folderInContainer = '/dev/.ryokan';
export const launcherName = 'ryokan-init';
const launcherCommand = `${folderInContainer}/${launcherName} ${folderInContainer}/settings`;

/** Docker's defaults, on which images rely that listen on port 80 or ping without being root. */
const networkSysctls = ({ gid }: Program) => [
  '/proc/sys/net/ipv4/ip_unprivileged_port_start=0',
  `/proc/sys/net/ipv4/ping_group_range=${gid} ${gid}`,
];

export interface PreparedProgram {
  /** The config from which LXC's is generated. */
  readonly config: LxcConfig;
  readonly mounts: readonly PreparedMount[];
  /** Variables of `pct exec`. They must be added to LXC's config only after the start. */
  readonly attachVariables?: readonly string[];
  /** Must be called once LXC has started the container. Rejects if the program exits at once. */
  afterStart?(context: Parameters<typeof watchStart>[2]): Promise<void>;
}

/** `root` is the path of the mounted root file system. The mount points must be mounted too. */
export async function prepareProgram(start: ContainerStart, root: string): Promise<PreparedProgram> {
  const { services, vmid, ids, config } = start;
  if (config['oci-config'] === undefined) return prepareInit(start);
  if (!isApplication(config)) return prepareInit({ ...start, config: systemConfig(config) });
  const tree = new ContainerTree(root, ids);
  const hostname = config.hostname ?? defaultHostname(vmid);
  const program = withinIdMap(mergeProgram(requireImageSettings(config), config, hostname, tree), ids);
  await seedVolumes(start, tree);
  const effective = applicationConfig(start, program);
  return {
    config: effective,
    mounts: [await installApplication({ ...start, config: effective }, program)],
    attachVariables: program.env.filter(fitsConfigLine),
    afterStart: (context) => watchStart(services, { vmid, config, launcherName }, context),
  };
}

/**
 * LXC passes `lxc.environment` to the mount and autodev hooks, which run in the node's file system, and as the node's
 * root for a privileged container. PATH or LD_PRELOAD in `env` would let a user with VM.Config.Options run code there.
 * Proxmox VE uses `lxc.environment.runtime` instead, which Debian's LXC lacks. LXC's config also cannot hold a value
 * of several lines.
 */
async function prepareInit(start: ContainerStart): Promise<PreparedProgram> {
  const { env, ...config } = start.config;
  const mayHaveHooks = parseRawLines(config.lxc).some(([key]) => /^(?:hook|include)\b/.test(key));
  if (!env || !(mayHaveHooks || hasLineBreak(env))) return { config: start.config, mounts: [] };
  const variables = env.split('\0');
  const init = (rawValues(config, 'init.cmd').at(-1) ?? config.entrypoint) || '/sbin/init';
  const uid = Number(rawValues(config, 'init.uid').at(-1) ?? 0);
  const folder = lxcRunPaths(start.services.paths, start.vmid).systemInit;
  return {
    config: { ...config, lxc: withRawLines([config.lxc ?? '', `lxc.init.cmd: ${launcherCommand} ${init}`]) },
    mounts: [await installLauncher(start, folder, { e: variables }, uid)],
    attachVariables: variables.filter(fitsConfigLine),
  };
}

const withRawLines = (lines: readonly string[]): string => lines.filter(Boolean).join('\n');

/** An image with an init system boots like any system container, with the image's variables and stop signal. */
function systemConfig(config: LxcConfig): LxcConfig {
  const image = requireImageSettings(config);
  const variables = mergedEnv(image, config).filter(isVariable);
  const signal = stopSignalOf(image, config);
  const entrypoint = commandOf(image, config).join(' ');
  return {
    ...config,
    ...(entrypoint === '' ? {} : { entrypoint }),
    ...(variables.length === 0 ? {} : { env: variables.join('\0') }),
    lxc: withRawLines([signal ? `lxc.signal.halt: ${signal}` : '', config.lxc ?? '']),
  };
}

function applicationConfig(start: ContainerStart, program: Program): LxcConfig {
  const { env: _env, ...config } = start.config;
  const log = prepareOutput(start.services.paths, start.vmid, start.config);
  return {
    ...config,
    ...netDevicesManagedByNode(config),
    entrypoint: launcherCommand,
    // The program writes to the console, which LXC's monitor process copies to the log.
    console: true,
    tty: 0,
    lxc: withRawLines([
      `lxc.signal.halt: ${program.stopSignal}`,
      `lxc.console.logfile: ${log}`,
      `lxc.console.size: ${maxOutputFileBytes}`,
      'lxc.console.rotate: 1',
      ...visibleLimitLines(start.services, start.vmid, config),
      // `mergeProgram` has applied the lines `lxc.init.*`. The launcher itself must start as root.
      ...(config.lxc ?? '').split('\n').filter((line) => !line.startsWith('lxc.init.')),
    ]),
  };
}

async function installApplication(start: ContainerStart, program: Program): Promise<PreparedMount> {
  const { services, vmid, config } = start;
  const leases = lxcNetKeys
    .filter(
      (key) =>
        config[key] && needsDhcpClient(key, config[key]) && !parseNetDevice(key, config[key]).link_down,
    )
    .map(leaseFileName);
  // With such raw lines, the container may share the network namespace of the node.
  const hasOwnNetwork = !/^lxc\.(?:net|namespace|include)\b/m.test(config.lxc ?? '');
  const entries: LauncherSettings = {
    a: program.command,
    e: program.env,
    u: [program.uid],
    g: [program.gid],
    s: program.groups,
    c: [program.workdir],
    d: [...program.volumes, program.workdir],
    k: hasOwnNetwork ? networkSysctls(program) : [],
    w: leases.map((name) => `${folderInContainer}/${name}`),
    h: leases.slice(0, 1).map((name) => `${folderInContainer}/${name}`),
    i: readsConsole(program.command, config) ? [] : ['/dev/null'],
  };
  const folder = lxcRunPaths(services.paths, vmid).application;
  const mount = await installLauncher(start, folder, entries, 0);
  for (const name of leases) {
    writeFileSync(join(folder, name), '');
    chmodSync(join(folder, name), 0o644);
  }
  return mount;
}

/** The keys are the kinds of entries that packages/application-init/main.c lists. */
type LauncherSettings = Record<string, readonly (string | number)[]>;

/**
 * The container gets a copy of the launcher, so that not even a privileged one can reach the installed file. Only
 * `uid`, the container's user as which LXC starts the launcher, can read the settings.
 */
async function installLauncher(
  { ids, namespace }: ContainerStart,
  folder: string,
  entries: LauncherSettings,
  uid: number,
): Promise<PreparedMount> {
  mkdirSync(folder);
  chmodSync(folder, 0o755);
  copyFileSync(installedPath(launcherName), join(folder, launcherName));
  chmodSync(join(folder, launcherName), 0o555);
  const settings = Object.entries(entries).flatMap(([kind, values]) =>
    values.map((value) => `${kind}${value}\0`),
  );
  writeFileSync(join(folder, 'settings'), settings.join(''), { mode: 0o400 });
  chownSync(join(folder, 'settings'), hostId(ids, uid, 'user') ?? 0, hostId(ids, 0, 'group') ?? 0);
  const source = namespace.folder('application');
  await namespace.mount(['--bind', '-o', 'ro,exec', folder, source]);
  return { source, target: folderInContainer, kind: 'dir', options: ['ro'] };
}
