/**
 * Reads the instance ID from a VM's cloud-init drive. The API's `cloudinit/dump` would return another ID if the VM has
 * snippets, runs Windows, or if the DNS settings of its host have changed since its start. If the drive cannot be
 * read, the ID is computed from the VM's config and the DNS settings of its host.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties, GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { imageProperties } from '../../guests/qemu/cloud-init/changes.ts';
import { computedInstanceId } from '../../guests/qemu/cloud-init/content.ts';
import { cloudInitKey, imageBytes } from '../../guests/qemu/cloud-init/drive.ts';
import { cloudInitSettings } from '../../guests/qemu/cloud-init/settings.ts';
import { customVolumes } from '../../guests/qemu/cloud-init/snippets.ts';
import { requireQemuConfig } from '../../guests/qemu/config.ts';
import type { NameService } from '../../host/net/resolv-conf.ts';
import type { CloudInitInstance, SourceNote } from '../assistant/source.ts';
import { missingError, splitOptions } from './config.ts';
import type { ClusterReader, VolumeAddress } from './reader.ts';

type Reader = Pick<ClusterReader, 'openDisk'>;

const sectorBytes = 2048;
const volumeDescriptorOffset = 16 * sectorBytes;
const maxMetaDataBytes = 16 * sectorBytes;

/** What the ID is computed from if the drive does not have it. */
export interface InstanceSources {
  readonly vmid: number;
  readonly snippets: readonly { readonly volid: string; readonly content: Buffer }[];
  /** Returns the DNS settings of the VM's host. */
  hostDns(): Promise<NameService>;
}

/** Returns the key of the cloud-init drive, if its ID is generated. OpenNebula's format has none, and a snippet is copied. */
export const instanceDriveKey = (properties: ConfigProperties): string | undefined =>
  properties.citype === 'opennebula' || splitOptions(properties.cicustom ?? '').has('meta')
    ? undefined
    : cloudInitKey(properties);

/** Adds a warning to `notes` if the ID can neither be read nor computed. */
export async function readCloudInitInstance(
  reader: Reader,
  node: string,
  file: GuestConfigFile,
  sources: InstanceSources,
  notes: SourceNote[],
): Promise<CloudInitInstance | undefined> {
  const key = instanceDriveKey(file.properties);
  if (!key) return undefined;
  const options = splitOptions(file.properties[key] ?? '');
  const volid = options.get('') ?? options.get('file') ?? options.get('volume') ?? '';
  const properties = imageProperties(file);
  const unlessDisconnected = (error: unknown): RyokanError => {
    if (!(error instanceof RyokanError) || error.code === 'unavailable') throw error;
    return error;
  };
  const image = await readImage(reader, { node, volid }).catch(unlessDisconnected);
  const id =
    (Buffer.isBuffer(image) ? findInstanceId(image) : undefined) ??
    (await computeAtSource({ ...properties, ostype: file.properties.ostype ?? 'other' }, sources).catch(
      unlessDisconnected,
    ));
  if (typeof id === 'string') return { id, properties };
  const message = msg`[pveSource.instanceUnread] The instance ID cannot be read, so cloud-init may generate new SSH host keys. Cause: ${textOf(id)}`;
  notes.push({ level: 'warning', key, message });
  return undefined;
}

/** Returns the ID that Proxmox VE gives to the VM at a start. */
async function computeAtSource(
  properties: ConfigProperties,
  { vmid, snippets, hostDns }: InstanceSources,
): Promise<string> {
  const config = requireQemuConfig(properties, vmid);
  const custom = customVolumes(config.cicustom).map(([part, volid]) => {
    const snippet = snippets.find((candidate) => candidate.volid === volid);
    if (!snippet) throw missingError(volid);
    return [part, snippet.content];
  });
  return computedInstanceId(cloudInitSettings(vmid, config, await hostDns()), Object.fromEntries(custom));
}

async function readImage(reader: Reader, address: VolumeAddress): Promise<Buffer> {
  const disk = await reader.openDisk(address, '');
  try {
    const image = Buffer.alloc(Math.min(disk.size, imageBytes));
    let offset = 0;
    for await (const piece of disk.read({ offset, length: image.length }))
      offset += typeof piece === 'number' ? piece : piece.copy(image, offset);
    return image;
  } finally {
    await disk.close();
  }
}

/**
 * Finds the generated metadata by its content: in ISO 9660, each file begins at a sector and is padded with zeros.
 * Returns undefined unless there is exactly one ID.
 */
export function findInstanceId(image: Buffer): string | undefined {
  const descriptor = image.subarray(volumeDescriptorOffset, volumeDescriptorOffset + sectorBytes);
  if (descriptor.length < sectorBytes || descriptor.toString('latin1', 0, 6) !== '\x01CD001')
    return undefined;
  // The rest of the volume may hold parts of an earlier image.
  const end = Math.min(image.length, descriptor.readUInt32LE(80) * sectorBytes);
  const ids = new Set<string>();
  for (let offset = volumeDescriptorOffset; offset < end; offset += sectorBytes) {
    if (!['i', '{'].includes(image.toString('latin1', offset, offset + 1))) continue;
    const [text = ''] = image.toString('latin1', offset, offset + maxMetaDataBytes).split('\0', 1);
    const isConfigDrive = text.startsWith('{') && text.includes('"/content/0000"');
    const id = (
      isConfigDrive ? /"uuid": ?"([\da-f]{40})"/ : /^instance-id: ([\da-f]{40})\n(?:local-hostname: .*\n)?$/
    ).exec(text)?.[1];
    if (id !== undefined) ids.add(id);
  }
  return ids.size === 1 ? [...ids][0] : undefined;
}
