/** Collects the facts about this node that the setup needs: packages, networks, disks, memory and clock. */

import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { formatRange, networkOf, parseIp } from '@ryokan/api/ip-address.ts';
import type { CephInventory } from '@ryokan/api/methods/ceph/setup.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { addressesOf, readMembers } from '../../cluster/members-document.ts';
import { assertDeviceNotAttached } from '../../guests/core/config/attached-devices.ts';
import { readDirOrEmpty } from '../../host/files.ts';
import { clockMaxErrorSeconds } from '../../host/native/helper.ts';
import { isLabNode } from '../../host/node-settings.ts';
import { run } from '../../host/process/exec.ts';
import { memoryInfo } from '../../host/process/procfs.ts';
import { managesMachine } from '../../host/process/systemd.ts';
import { interfaces } from '../../network/bridge.ts';
import { natBridge } from '../../network/nat-bridge.ts';
import { backingDisks } from '../../storage/hardware/disks/backing-disks.ts';
import type { Disk } from '../../storage/hardware/disks/disk.ts';
import { readNodeDisks } from '../../storage/hardware/disks/read.ts';
import { isRemoteNvme } from '../../storage/hardware/san/topology.ts';
import type { CephServices } from '../ceph-services.ts';
import { fsidOf, hasMonitors, isPurged, readCephConf } from '../config/documents.ts';
import {
  assertNoForeignFiles,
  assertOwnsCephFolders,
  foreignFilesError,
  readLocalCopy,
} from '../config/local-files.ts';
import { assertMonitorsNotLost } from '../daemons/monitors.ts';
import { minOsdDiskBytes } from '../osd/lvm/allocate.ts';
import { installedCephVersion, isCephInstalled } from '../version.ts';
import { holdsOwnOsd, ownOsdDisks } from './own-osds.ts';

const bit = (value: boolean) => (value ? 1 : 0);
/** The kernel reports this error bound for a clock that no time service corrects. */
const unsynchronizedErrorSeconds = 16;
const netFolder = '/sys/class/net';

export async function readInventory(services: CephServices): Promise<CephInventory> {
  const requestClock = Date.now();
  const [version, installed, addresses, disks, clockError] = await Promise.all([
    installedCephVersion(),
    isInstallationComplete(services),
    readAddresses(services),
    readCandidateDisks(services),
    clockMaxErrorSeconds(),
  ]);
  const { total, available } = memoryInfo();
  return {
    ...(version ? { version: version.version } : {}),
    installed: bit(installed),
    memory: total,
    'memory-available': available,
    clock: Date.now(),
    'request-clock': requestClock,
    synchronized: bit(clockError < unsynchronizedErrorSeconds),
    addresses,
    disks,
    ...withTexts({ blocker: blockerOf(services, installed) }),
  };
}

/** After a failed installation, the programs can exist although dpkg has not yet created Ceph's user and folders. */
export async function isInstallationComplete({ paths }: Pick<CephServices, 'paths'>): Promise<boolean> {
  const programs = ['ceph', 'ceph-mon', 'ceph-mgr', 'ceph-osd'] as const;
  if (!programs.every((name) => isCephInstalled(name))) return false;
  // A lab node cannot install packages, and the setup itself does not need the metadata server.
  if (!managesMachine(paths)) return true;
  if (!isCephInstalled('ceph-mds')) return false;
  // biome-ignore lint/suspicious/noTemplateCurlyInString: dpkg-query expands the field
  const args = ['--show', '--showformat=${db:Status-Status}\n', 'ceph-*'];
  const { stdout } = await run('dpkg-query', args, { okCodes: [0, 1] });
  return !stdout
    .split('\n')
    .some((state) => ['half-installed', 'unpacked', 'half-configured'].includes(state));
}

export function blockerOf(services: CephServices, isInstalled: boolean): AnyText | undefined {
  if (isLabNode(services.settings) && !isInstalled)
    return msg`[ceph.labWithoutPackages] A lab uses the Ceph packages of its host. Install Ceph on the host, and then create the lab again`;
  try {
    assertOwnsCephFolders(services);
    assertNoEarlierCluster(services);
    return undefined;
  } catch (error) {
    return textOf(error);
  }
}

/**
 * `init` recovers a cluster from this node's copies, which remain after a leave or a restore. The setup would then
 * change that cluster instead of creating the planned one.
 */
function assertNoEarlierCluster(services: CephServices): void {
  const [conf, copy] = [readCephConf(services.store), readLocalCopy()];
  const fsid = conf && fsidOf(conf);
  assertNoForeignFiles(services, fsid);
  if (conf) assertMonitorsNotLost(conf);
  if (copy && hasMonitors(copy) && fsidOf(copy) !== fsid && !isPurged(services.store, fsidOf(copy)))
    throw foreignFilesError();
}

async function readAddresses({ store, settings, paths }: CephServices): Promise<CephInventory['addresses']> {
  const nat = natBridge({ paths })?.name;
  const all = (await interfaces()).filter(({ name, up, loopback }) => up && !loopback && name !== nat);
  const member = readMembers(store)?.nodes[settings.node];
  const clusterLinks = (member ? addressesOf(member) : []).map((own) =>
    all
      .filter(({ addresses }) => addresses.some(({ address }) => address === own))
      .flatMap(({ name }) => physicalLinks(name)),
  );
  return all.flatMap(({ name, mtu, addresses }) => {
    const links = physicalLinks(name);
    const speeds = links.flatMap((link) => linkSpeed(link) ?? []);
    const isShared =
      clusterLinks.length > 0 && clusterLinks.every((used) => used.some((link) => links.includes(link)));
    return addresses.flatMap(({ address, prefix, scope }) => {
      const ip = parseIp(address);
      if (!ip || scope !== 'global') return [];
      const network = formatRange(networkOf(ip, prefix));
      if (!network.includes('/')) return [];
      const speed = speeds.length > 0 ? { speed: Math.min(...speeds) } : {};
      return { iface: name, address, network, mtu, ...speed, 'cluster-link': bit(isShared) };
    });
  });
}

/** Returns the interfaces at the bottom of a stack of bridges, bonds and VLANs, without the ports of guests. */
export function physicalLinks(name: string, folder = netFolder): string[] {
  const lower = readDirOrEmpty(join(folder, name))
    .flatMap((entry) => /^lower_(.+)/.exec(entry)?.[1] ?? [])
    .filter((port) => !/^(?:tap|veth|fwpr|fwln)\d/.test(port));
  return lower.length === 0 ? [name] : lower.flatMap((port) => physicalLinks(port, folder));
}

function linkSpeed(name: string): number | undefined {
  try {
    const speed = Number(readFileSync(join(netFolder, name, 'speed'), 'utf8'));
    return speed > 0 ? speed : undefined;
  } catch {
    // Reading fails for a link that is down or has no speed.
    return undefined;
  }
}

async function readCandidateDisks(services: CephServices): Promise<CephInventory['disks']> {
  const conf = readCephConf(services.store);
  const [disks, systemDisks, osdDisks] = await Promise.all([
    readNodeDisks(services.settings),
    backingDisks(services.paths.root),
    ownOsdDisks(conf && fsidOf(conf)),
  ]);
  const rows: CephInventory['disks'] = [];
  for (const disk of disks) {
    // A lab node also sees the block devices of its host.
    if (isLabNode(services.settings) && disk.path.startsWith('/dev/')) continue;
    const { path, size, kind, model, serial, wwn, osds, parent } = disk;
    if (osds.length > 0 ? !holdsOwnOsd(disk, osdDisks) : !(await isAvailable(services, disk))) continue;
    rows.push({
      devpath: path,
      size,
      type: kind,
      ...(model ? { model } : {}),
      ...(serial ? { serial } : {}),
      ...(wwn && !parent ? { wwn } : {}),
      osd: bit(osds.length > 0),
      'system-disk': bit(systemDisks.includes(basename(parent ?? path))),
    });
  }
  return rows;
}

/** A LUN of a SAN, or a disk that is passed to a guest, can be in use although it has no known signature. */
export async function isAvailable(services: CephServices, disk: Disk): Promise<boolean> {
  if (disk.used !== undefined || disk.usage.length > 0 || disk.size < minOsdDiskBytes) return false;
  if (['iscsi', 'fc', 'fcoe'].includes(disk.transport ?? '') || isRemoteNvme(disk.path)) return false;
  try {
    await assertDeviceNotAttached(services, disk.path);
    return true;
  } catch {
    return false;
  }
}
