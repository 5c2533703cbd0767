/** Converts the API parameters for a new OSD into a request, and checks what does not depend on the disks. */
import { realpath } from 'node:fs/promises';
import { BlockList, isIPv6 } from 'node:net';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { assignedAddresses } from '../../host/net/assigned-addresses.ts';
import { type CephOptions, cephQuery } from '../command.ts';
import type { CephConf } from '../config/ceph-conf.ts';
import { cephNetworks } from '../config/documents.ts';
import type { FastDevice, OsdRequest } from './backend.ts';

export interface OsdParams {
  readonly dev: string;
  readonly db_dev?: string | undefined;
  readonly db_dev_size?: number | undefined;
  readonly wal_dev?: string | undefined;
  readonly wal_dev_size?: number | undefined;
  readonly 'crush-device-class'?: string | undefined;
  readonly encrypted?: boolean | undefined;
  readonly 'osds-per-device'?: number | undefined;
}

/** An entry of `ceph config dump`. */
export interface ConfigEntry {
  readonly section: string;
  readonly name: string;
  readonly value: string;
  readonly mask?: string;
}

/** Accepts links such as those in /dev/disk/by-id. A missing path is reported by the search for the disk. */
export const resolveDevice = (path: string): Promise<string> => realpath(path).catch(() => path);

/** Asks Ceph for the default sizes only if the parameters leave one open. */
export async function buildRequest(
  params: OsdParams,
  conf: CephConf,
  options?: CephOptions,
): Promise<OsdRequest> {
  const given = (['db', 'wal'] as const).flatMap((type) => {
    const path = params[`${type}_dev`];
    return path === undefined ? [] : [{ type, path, sizeGib: params[`${type}_dev_size`] }];
  });
  if (given.length > 0 && params['osds-per-device'] !== undefined)
    throw new ParameterError({
      'osds-per-device': msg`[ceph.osdCountWithFastDevice] cannot be combined with db_dev or wal_dev`,
    });
  const needsDefaults = given.some(({ sizeGib }) => sizeGib === undefined);
  const database = needsDefaults ? await cephQuery<ConfigEntry[]>(['config', 'dump'], options) : [];
  return {
    device: params.dev,
    fastDevices: given.map(({ type, path, sizeGib }) => ({
      type,
      path,
      sizeBytes: sizeGib === undefined ? configuredSize(type, database, conf) : Math.ceil(sizeGib * 2 ** 30),
    })),
    deviceClass: params['crush-device-class'],
    encrypted: params.encrypted ?? false,
    count: params['osds-per-device'] ?? 1,
  };
}

/** Returns the size in bytes from the configuration database, else from ceph.conf. 0 counts as not set. */
export function configuredSize(
  type: FastDevice['type'],
  database: readonly ConfigEntry[],
  conf: Pick<CephConf, 'get'>,
): number | undefined {
  const option = `bluestore_block_${type}_size`;
  const sections = ['osd', 'global'];
  const values = [
    ...sections.map(
      (wanted) =>
        database.find(({ section, name, mask }) => section === wanted && name === option && !mask)?.value,
    ),
    ...sections.map((section) => conf.get(section, option)),
  ];
  return values.map((value) => parseSize(value ?? '')).find((bytes) => bytes > 0);
}

/** Ceph's size suffixes are powers of 1024, with or without `i` and `B`. */
function parseSize(text: string): number {
  const [, number = '0', unit = ''] = /^(\d+)\s*([KMGT]?)i?B?$/.exec(text.trim()) ?? [];
  return Number(number) * 1024 ** ['', 'K', 'M', 'G', 'T'].indexOf(unit);
}

/** An OSD exits at its start if the node has no address in one of Ceph's networks. */
export function assertInCephNetworks(conf: CephConf, addresses = assignedAddresses()): void {
  const familyOf = (address: string) => (isIPv6(address) ? 'ipv6' : 'ipv4');
  for (const kind of ['public', 'cluster'] as const) {
    const networks = cephNetworks(conf, kind);
    const list = new BlockList();
    for (const [address = '', length] of networks.map((network) => network.split('/')))
      list.addSubnet(address, Number(length ?? (isIPv6(address) ? 128 : 32)), familyOf(address));
    if (networks.length === 0 || addresses.some((address) => list.check(address, familyOf(address))))
      continue;
    throw new RyokanError(
      'state',
      msg`[ceph.osdNoAddress] this node has no address in Ceph's network ${networks.join(', ')}. Configure one before you create an OSD`,
    );
  }
}
