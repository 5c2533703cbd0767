/** Looks for evidence of whether other hosts can reach an old storage, and whether they use it. */
import { statSync } from 'node:fs';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import { isShared } from '../../storage/core/config/storage-config.ts';
import type { DriverHost, StorageConfig } from '../../storage/core/driver.ts';
import { mayHaveOtherHosts } from '../../storage/deletion/disk-activity.ts';
import { devicesOf, kernelNameOf, readSanDevices, stackOn } from '../../storage/hardware/san/topology.ts';
import { CephClient } from '../../storage/tools/ceph.ts';
import { lvmReport } from '../../storage/tools/lvm.ts';
import { zfs } from '../../storage/tools/zfs.ts';
import { inUseError } from './disk-checks.ts';

export interface Sharing {
  /** True if other hosts can reach the volumes. */
  readonly isShared: boolean;
  /** Throws if another host uses the volume. Returns the reason if that cannot be ruled out. */
  riskOf(volume: string): Promise<AnyText | undefined>;
}

interface Backing {
  /** Paths in /dev. */
  readonly devices: readonly string[];
  /** The ZFS pool, if there is one. */
  readonly pool?: string;
}

/** `old` is the definition on the old host. Its option `shared` is not trusted to be set for every SAN. */
export async function sharingOf(
  config: StorageConfig,
  old: StorageConfig | undefined,
  host: DriverHost,
): Promise<Sharing> {
  const { storage } = config;
  if (config.type === 'rbd') return { isShared: true, riskOf: (volume) => cephRisk(config, host, volume) };
  const shared = (risk: AnyText | undefined): Sharing => ({ isShared: true, riskOf: async () => risk });
  const noRecord = msg`[adopt.noRecord] Other hosts can reach the storage '${storage}', and it does not record which of them use its disks. An idle guest on such a host would go unnoticed.`;
  if (await mayHaveOtherHosts(config)) return shared(noRecord);
  const { devices, pool } = await backingOf(config);
  const onSan = new Set(
    readSanDevices()
      .flatMap(devicesOf)
      .flatMap((device) => stackOn(device)),
  );
  const isRemote = (name: string) => onSan.has(name) || /^(?:drbd|rbd|nbd)\d/.test(name);
  if (!(old && isShared(old)) && !devices.map(deviceNameOf).some(isRemote))
    return { isShared: false, riskOf: async () => undefined };
  if (pool === undefined) return shared(noRecord);
  // With multihost, the import here has failed unless the host ID that last wrote to the pool had gone silent.
  if ((await zfs('zpool', ['get', '-H', '-o', 'value', 'multihost', pool])).trim() === 'on')
    return shared(undefined);
  return shared(
    msg`[adopt.noMultihost] Other hosts can reach the disks of the ZFS pool '${pool}', and its property multihost is off, so ZFS cannot tell whether one of them has imported it.`,
  );
}

/** Returns the kernel name. It goes by the device number, because an entry of /dev/mapper is not always a link. */
function deviceNameOf(path: string): string {
  const { rdev = 0 } = statSync(path, { throwIfNoEntry: false }) ?? {};
  const [major, minor] = [(rdev >>> 8) & 0xfff, (rdev & 0xff) | ((rdev >>> 12) & 0xfff00)];
  return kernelNameOf(`/sys/dev/block/${major}:${minor}`);
}

async function backingOf({ properties: { vgname, pool, path } }: StorageConfig): Promise<Backing> {
  if (vgname !== undefined) {
    const rows = await lvmReport('pvs', ['pv_name', 'vg_name']);
    return { devices: rows.flatMap(({ pv_name, vg_name }) => (vg_name === vgname ? pv_name : [])) };
  }
  if (pool !== undefined) return poolBacking(pool);
  if (path === undefined) return { devices: [] };
  const args = ['--noheadings', '--raw', '--nofsroot', '--output', 'FSTYPE,SOURCE', '--target', path];
  const { stdout } = await run('findmnt', args, { timeout: 60_000, okCodes: [0, 1] });
  const [type, source = ''] = stdout.trim().split('\n').at(-1)?.split(' ') ?? [];
  return type === 'zfs' ? poolBacking(source) : { devices: source.startsWith('/dev/') ? [source] : [] };
}

async function poolBacking(dataset: string): Promise<Backing> {
  const pool = dataset.replace(/\/.*/, '');
  const status = await zfs('zpool', ['status', '-P', pool]);
  return { pool, devices: Array.from(status.matchAll(/^[ \t]+(\/dev\/\S+)/gm), ([, device = '']) => device) };
}

/** A client watches every image that it has open. Its watch expires 30 s after it is cut off, but its lock remains. */
async function cephRisk(
  config: StorageConfig,
  host: DriverHost,
  volume: string,
): Promise<AnyText | undefined> {
  const { pool = 'rbd', namespace } = config.properties;
  const image = [pool, ...(namespace ? [namespace] : []), volume.split('/').at(-1)].join('/');
  const client = new CephClient(config, host);
  const query = async <T>(...command: string[]) =>
    JSON.parse(await client.run('rbd', [...command, '--format', 'json', image])) as T;
  const addresses = (clients: object = []) =>
    (Object.values(clients) as { address: string }[]).map(({ address }) => address).join(', ');
  const watchers = addresses((await query<{ watchers?: object }>('status')).watchers);
  // Guests only read the disk of a template, and its linked clones keep it open.
  if (watchers && !/\/base-[^/]*$/.test(image)) {
    // rbd-mirror watches every mirrored image.
    if ((await query<{ mirroring?: { state: string } }>('info')).mirroring?.state === 'enabled')
      return msg`[adopt.cephMirrored] The Ceph image '${image}' is open on ${watchers}, which may be its mirroring or a guest.`;
    throw inUseError(`${image} (${watchers})`);
  }
  const holders = addresses(await query<object>('lock', 'ls'));
  if (!holders) return undefined;
  return msg`[adopt.cephLocked] The Ceph image '${image}' is locked by ${holders}, which has either failed or is only cut off from Ceph.`;
}
