/**
 * Prepares the host for a container start: mounts volumes in the container's namespace and creates network
 * devices and access rules.
 */

import { existsSync, lstatSync, readdirSync, type Stats, statSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { deviceFields, lxcDeviceKeys, lxcMountKeys, lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { hostId, type IdRange } from '../../../host/process/user-namespace.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { containerCgroup } from '../cgroup.ts';
import { featuresOf, fieldsOfKey, type LxcConfig } from '../config.ts';
import { type LxcHost, lxcfsRoot, type PreparedMount, stagingDir } from '../host-input.ts';
import { makeNetDevice } from '../net-device.ts';
import { parseRawLines } from '../raw-lines.ts';
import { lxcRunPaths } from '../run-paths.ts';
import { seccompText } from '../seccomp.ts';
import { ContainerTree } from '../setup/tree.ts';
import { followLinks, isFileMount, stageFile } from '../volumes/file-mount.ts';
import { translateOwners } from '../volumes/idmapped-mounts.ts';
import { type MountNamespace, makeReadOnly } from '../volumes/mount-namespace.ts';
import { parseVolume, type VolumeValue } from '../volumes/volume-value.ts';
import { keepAttributes, mountArguments } from '../volumes/volumes.ts';

export interface ContainerStart {
  readonly services: GuestServices;
  readonly vmid: number;
  readonly config: LxcConfig;
  readonly ids: readonly IdRange[];
  readonly namespace: MountNamespace;
}

/** Mounts the root file system and returns its host-accessible path. */
export async function mountRoot({ services, config, ids, namespace }: ContainerStart): Promise<string> {
  if (config.rootfs === undefined) {
    throw new RyokanError('state', msg`[lxc.noRootfs] the container has no root file system (rootfs)`);
  }
  const target = namespace.folder('root');
  const value = parseVolume('rootfs', config.rootfs);
  await namespace.mount(await mountArguments({ services }, 'rootfs', value, target));
  await translateOwners({ pid: namespace.pid, path: target, key: 'rootfs' }, ids, value.idmap);
  return namespace.path(target);
}

/** Prepares all host resources other than the root file system. */
export async function prepareLxcHost(start: ContainerStart): Promise<LxcHost> {
  const { services, vmid, config, ids } = start;
  const { seccomp } = lxcRunPaths(services.paths, vmid);
  const features = featuresOf(config);
  writeFileSync(seccomp, seccompText({ keyctl: features.keyctl === true, isPrivileged: ids.length === 0 }));
  const mounts = await mountPoints(start);
  const devices = await passDevices(start);
  const netDevices = [];
  for (const key of lxcNetKeys) {
    const text = config[key];
    const netDevice = text === undefined ? undefined : await makeNetDevice(services, vmid, key, text);
    if (netDevice) netDevices.push(netDevice);
  }
  const cgroup = containerCgroup(vmid, services.settings.controlGroup);
  const cpus = chosenCpus(config.cores, vmid);
  return {
    vmid,
    cgroup: cgroup.name,
    cgroupVersion: cgroup.version,
    countsSwap: cgroup.countsSwap,
    ...(cpus === undefined ? {} : { cpus }),
    ids,
    mounts: [...mounts, ...devices.mounts],
    netDevices,
    devices: [...devices.rules, ...(ids.length > 0 ? rawMountRules(config, devices.rules) : [])],
    lxcfs: lxcfsFiles(),
    seccomp,
    apparmor: readTextIfPresent('/sys/module/apparmor/parameters/enabled')?.trim() === 'Y',
  };
}

async function mountPoints({ services, config, ids, namespace }: ContainerStart): Promise<PreparedMount[]> {
  const prepared: PreparedMount[] = [];
  const depth = ({ value }: { value: VolumeValue }) => (value.mp ?? '/').split('/').filter(Boolean).length;
  const values = lxcMountKeys.flatMap((key) => {
    const text = config[key];
    return text === undefined ? [] : [{ key, value: parseVolume(key, text) }];
  });
  // A nested mount point must be mounted after its parent.
  for (const { key, value } of values.sort((a, b) => depth(a) - depth(b))) {
    const isFile = isFileMount(value);
    const source = isFile ? await stageFile(services, namespace, key, value) : namespace.folder(key);
    if (!isFile) await namespace.mount(await mountArguments({ services }, key, value, source));
    await translateOwners({ pid: namespace.pid, path: source, key }, ids, value.idmap);
    const path = value.mp ?? '/';
    const outer = prepared.findLast(({ target }) => path.startsWith(join(target, '/')));
    const covered = () => new ContainerTree(namespace.path(outer?.source ?? `${stagingDir}/root`), ids);
    if (value.keepattrs && !value.ro && !isFile)
      await keepAttributes(covered(), path.slice((outer?.target ?? '').length), namespace.path(source));
    if (value.ro) await makeReadOnly(namespace.pid, source);
    prepared.push({
      source,
      target: isFile && !outer ? followLinks(covered(), path) : path,
      kind: isFile ? 'file' : 'dir',
      options: value.ro ? ['ro'] : [],
    });
  }
  return prepared;
}

export function requireHostDevice(key: string, path: string): Stats {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats?.isCharacterDevice() || stats?.isBlockDevice()) return stats;
  throw new RyokanError('not-found', msg`[lxc.noDevice] ${key}: '${path}' is not a device of this node`, {
    context: { key },
  });
}

/**
 * Passes host devices through. Creates separate device nodes with the configured owner in the staging
 * directory, so that the permissions of the host's device nodes stay unchanged.
 */
async function passDevices({
  config,
  ids,
  namespace,
}: ContainerStart): Promise<{ mounts: PreparedMount[]; rules: string[] }> {
  const mounts: PreparedMount[] = [];
  const rules: string[] = [];
  for (const key of lxcDeviceKeys) {
    const text = config[key];
    if (text === undefined) continue;
    const device = fieldsOfKey(deviceFields, key, text);
    const path = device.path ?? '';
    const stats = requireHostDevice(key, path);
    const type = stats.isBlockDevice() ? 'b' : 'c';
    const [major, minor] = deviceNumbers(stats.rdev);
    const source = `${namespace.folder(`${key}.d`)}/${key}`;
    const node = namespace.path(source);
    await run('mknod', ['--mode', device.mode ?? '0660', node, type, String(major), String(minor)]);
    const [uid, gid] = [hostId(ids, device.uid ?? 0, 'user'), hostId(ids, device.gid ?? 0, 'group')];
    await run('chown', [`${uid ?? 0}:${gid ?? 0}`, node]);
    const readOnly = device['deny-write'] === true;
    mounts.push({ source, target: path, kind: 'file', options: readOnly ? ['ro'] : [] });
    rules.push(`${type} ${major}:${minor} ${readOnly ? 'r' : 'rw'}m`);
  }
  return { mounts, rules };
}

/**
 * Returns rules for the devices that raw `lxc.mount.entry` lines bind. An unprivileged container needs no rule for them
 * on Proxmox VE, but here a read-only `devN` makes LXC deny all devices that have none.
 */
function rawMountRules(config: LxcConfig, configured: readonly string[]): string[] {
  if (configured.every((rule) => rule.endsWith('rwm'))) return [];
  const rulesOf = (path: string): string[] => {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory() && !lstatSync(path).isSymbolicLink())
      return readdirSync(path).flatMap((name) => rulesOf(join(path, name)));
    if (!stats?.isCharacterDevice() && !stats?.isBlockDevice()) return [];
    const device = `${stats.isBlockDevice() ? 'b' : 'c'} ${deviceNumbers(stats.rdev).join(':')} `;
    return configured.some((rule) => rule.startsWith(device)) ? [] : [`${device}rwm`];
  };
  return parseRawLines(config.lxc).flatMap(([key, value]) =>
    key === 'mount.entry' && value.startsWith('/dev/') ? rulesOf(value.split(/\s/)[0] ?? '') : [],
  );
}

/** Decodes the major and minor numbers from a Linux stat(2) `st_rdev` value. */
function deviceNumbers(rdev: number): [number, number] {
  const value = BigInt(rdev);
  const major = ((value >> 8n) & 0xfffn) | ((value >> 32n) & 0xfffff000n);
  const minor = (value & 0xffn) | ((value >> 12n) & 0xffffff00n);
  return [Number(major), Number(minor)];
}

/**
 * Returns the cpuset for a container with this many cores. The first CPU depends on the VMID, so that
 * containers do not all share the lowest-numbered CPUs.
 */
export function chosenCpus(
  cores: number | undefined,
  vmid: number,
  hostCpuCount = availableParallelism(),
): string | undefined {
  if (cores === undefined || cores >= hostCpuCount) return undefined;
  const first = (vmid * cores) % hostCpuCount;
  const chosen = Array.from({ length: cores }, (_, i) => (first + i) % hostCpuCount);
  return chosen.sort((a, b) => a - b).join(',');
}

/**
 * Returns the files that a running lxcfs (guests/lxc/lxcfs.ts) provides: /proc files and the CPU list in
 * /sys.
 */
function lxcfsFiles(): string[] {
  const proc = join(lxcfsRoot, 'proc');
  if (!existsSync(proc)) return [];
  const cpus = '/sys/devices/system/cpu/online';
  return [
    ...readdirSync(proc)
      .sort()
      .map((name) => `/proc/${name}`),
    ...(existsSync(join(lxcfsRoot, cpus)) ? [cpus] : []),
  ];
}
