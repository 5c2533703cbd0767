/** Reads the config of a guest of Proxmox VE and finds the volumes to copy. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  type ConfigProperties,
  type GuestConfigFile,
  parseConfigFile,
} from '../../guests/core/config/config-file.ts';
import { idRanges } from '../../guests/lxc/ids.ts';
import { mountIds } from '../../guests/lxc/volumes/idmapped-mounts.ts';
import { isCloudInit } from '../../guests/qemu/drive-value.ts';
import { type IdRange, rangesOf } from '../../host/process/user-namespace.ts';
import type { PveGuest } from './guests.ts';
import type { ClusterReader } from './reader.ts';

export interface ConfigVolume {
  readonly key: string;
  readonly volid: string;
  readonly options: ReadonlyMap<string, string>;
}

/** Reads the file, because the API masks the cloud-init password. */
export async function readConfig(
  reader: ClusterReader,
  { host, type, id }: PveGuest,
): Promise<GuestConfigFile> {
  const name = `nodes/${host}/${type === 'qemu' ? 'qemu-server' : 'lxc'}/${id}.conf`;
  const text = await reader.clusterFile(name);
  if (text === undefined) throw missingError(`/etc/pve/${name}`);
  return parseConfigFile(text, name);
}

export const missingError = (name: string): RyokanError =>
  new RyokanError('not-found', msg`[pveSource.missing] '${name}' does not exist at the source`);

/** Splits a property string without a schema, so that an unknown option cannot hide a volume. The default key is ''. */
export const splitOptions = (text: string): Map<string, string> =>
  new Map(
    text
      .split(',')
      .filter(Boolean)
      .map((part) => {
        const at = part.indexOf('=');
        return [part.slice(0, Math.max(at, 0)), part.slice(at + 1)] as const;
      }),
  );

/**
 * Leaves out CD/DVD drives and the cloud-init drive, which the assistant handles. A folder or disk of the host is listed
 * only if `hostKeys` has its key. Its `volid` is its path.
 */
export function volumesOf(config: ConfigProperties, hostKeys: readonly string[] = []): ConfigVolume[] {
  return Object.entries(config).flatMap(([key, text]) => {
    if (!/^(?:rootfs|(?:ide|sata|scsi|virtio|efidisk|tpmstate|mp)\d+)$/.test(key)) return [];
    const options = splitOptions(text);
    const volid = options.get('') ?? options.get('file') ?? options.get('volume') ?? '';
    const isListed = volid.startsWith('/') ? hostKeys.includes(key) : /^[a-z][\w.-]*:/i.test(volid);
    const hasData = isListed && options.get('media') !== 'cdrom' && !isCloudInit({ file: volid });
    return hasData ? [{ key, volid, options }] : [];
  });
}

export function requireVolume(config: ConfigProperties, key: string): ConfigVolume {
  const volume = volumesOf(config, [key]).find((candidate) => candidate.key === key);
  if (!volume) throw missingError(key);
  return volume;
}

/** Maps the IDs in a container to those on one of its volumes. The result is empty if they are the same. */
export function idsOnVolume(
  { lxc = '', unprivileged }: ConfigProperties,
  { options }: ConfigVolume,
): IdRange[] {
  const ids = idRanges({ lxc, unprivileged: unprivileged === '1' });
  const idmap = options.get('idmap');
  if (idmap === undefined) return ids;
  if (idmap === 'passthrough') return [];
  return (['user', 'group'] as const).flatMap((kind) =>
    rangesOf(ids, kind).flatMap((range) =>
      rangesOf(mountIds([range], idmap), kind).map(({ container: onVolume, host, count }) => ({
        container: range.container + host - range.host,
        host: onVolume,
        count,
        kind,
      })),
    ),
  );
}
