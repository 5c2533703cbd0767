/**
 * Turns the untrusted config in a backup from another site into one that a restore may use. It passes the allow list of
 * the import assistant, and refers to no volume, file or device of this node.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { isArchived } from '@ryokan/api/schema/traits/lookup.ts';
import { msg } from '@ryokan/api/text.ts';
import { addedFlagsIn, withAddedFlagsRecord } from '../backup/container/portable-config.ts';
import { configForBackup, configFromBackup, type MappedDisk } from '../backup/vm/disk-map.ts';
import {
  type ConfigProperties,
  newConfigFile,
  salvageConfigFile,
  serializeConfigFile,
} from '../guests/core/config/config-file.ts';
import type { Attachment } from '../guests/core/config/standby-mark.ts';
import type { GuestType } from '../guests/core/guest-store.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { formatVolume, salvageVolume, volumeKind } from '../guests/lxc/volumes/volume-value.ts';
import { hardwareKey, newestHardware } from '../guests/qemu/command-line/hardware-version.ts';
import {
  formatDrive,
  isCdrom,
  isCloudInit,
  refersToVolume,
  salvageDrive,
} from '../guests/qemu/drive-value.ts';
import { allowedOptions } from './conversion/options.ts';

export interface ReceivingSite {
  readonly vmid: number;
  /** Returns the storage here for the volume `key` on a storage of the source. */
  storageFor(source: string, key: string): string;
  /** Returns the attachment here for that of the device `key` at the source. */
  networkFor(source: Attachment, key: string): Attachment;
}

export interface ReceivedConfig {
  readonly properties: ConfigProperties;
  /** Keys of the volumes whose data is in the backup. */
  readonly backedUp: readonly string[];
  /** Keys that were dropped or reduced, and those of the volumes without data. */
  readonly omitted: readonly string[];
  /** Returns `properties`, or a changed copy of them, as the config file of a backup. */
  format(properties: ConfigProperties): string;
}

const isNetKey = (key: string): boolean => /^net\d+$/.test(key);
/** These keys describe the state of a config file, not the guest. */
const isStateKey = (type: GuestType, key: string): boolean =>
  !isArchived(type, key) || key === 'unfinished-restore';

export function receivedConfig(type: GuestType, text: string, receiving: ReceivingSite): ReceivedConfig {
  // A "storage" such as `/dev/sda,serial=` would turn a volume ID into a path.
  const storageFor = (source: string, key: string) =>
    receiving.storageFor(/^[a-z][\w.-]*$/i.test(source) ? source : 'local', key);
  const site = { ...receiving, storageFor };
  const { config: rules } = guestDrivers[type];
  const saved =
    type === 'qemu' ? configFromBackup(text) : { ...salvageConfigFile(text).file, disks: [] as MappedDisk[] };
  const entries = Object.entries(saved.properties).filter(([key]) => !isStateKey(type, key));
  const options = Object.fromEntries(entries.filter(([key]) => !rules.isVolumeKey(key)));
  const candidates: Record<string, string> = { ...allowedOptions(type, options) };
  // A Ryokan guest, which has a uid, keeps its virtual hardware. One of Proxmox VE gets that of an import.
  if (type === 'qemu' && !(hardwareKey in options) && !options.meta?.includes('uid='))
    Object.assign(candidates, newestHardware);
  const reduced = Object.keys(options).filter(
    (key) => key in candidates && !options[key]?.split(',').every((part) => candidates[key]?.includes(part)),
  );
  const disks: MappedDisk[] = [];
  for (const [key, value] of entries) {
    if (isNetKey(key)) candidates[key] = mappedDevice(key, value, site);
    if (!rules.isVolumeKey(key)) continue;
    const disk = saved.disks.find((mapped) => mapped.key === key);
    const volume = type === 'qemu' ? receivedDrive(key, value, disk, site) : receivedMount(key, value, site);
    if (volume?.text !== undefined) candidates[key] = volume.text;
    if (volume?.disk) disks.push(volume.disk);
    if (volume?.lacksData) reduced.push(key);
  }
  const invalid = rules.invalidKeys(candidates, false);
  const unusable = [...disks.map(({ key }) => key), ...(type === 'lxc' ? ['rootfs'] : [])].find(
    (key) => invalid.includes(key) || !(key in candidates),
  );
  if (unusable !== undefined) throw invalidVolume(unusable);
  const properties = Object.fromEntries(Object.entries(candidates).filter(([key]) => !invalid.includes(key)));
  return {
    properties,
    backedUp: disks.map(({ key }) => key),
    omitted: entries.map(([key]) => key).filter((key) => !(key in properties) || reduced.includes(key)),
    format: (final) =>
      type === 'qemu'
        ? configForBackup(final, disks)
        : withAddedFlagsRecord(
            serializeConfigFile(newConfigFile(final), type),
            addedFlagsIn(text).filter((key) => disks.some((disk) => disk.key === key)),
          ),
  };
}

const invalidVolume = (key: string): RyokanError =>
  new RyokanError(
    'unsupported',
    msg`[standby.invalidVolume] the volume '${key}' in the backup is not valid here. Correct it at the source`,
  );

export function attachmentOf(device: string): Attachment {
  const members = device.split(',');
  const optionOf = (name: string) => members.find((member) => member.startsWith(`${name}=`))?.split('=')[1];
  return { bridge: optionOf('bridge') ?? '', vlan: Number(optionOf('tag')) || 0 };
}

/** A VM without a bridge would reach the node through QEMU's own NAT. The empty name makes its device invalid. */
function mappedDevice(key: string, text: string, site: ReceivingSite): string {
  const { bridge, vlan } = site.networkFor(attachmentOf(text), key);
  const kept = text.split(',').filter((member) => !/^\s*(?:bridge|tag)\s*=/.test(member));
  return [...kept, `bridge=${bridge}`, ...(vlan ? [`tag=${vlan}`] : [])].join(',');
}

interface ReceivedVolume {
  readonly text?: string;
  /** Set if the backup has the data. */
  readonly disk?: MappedDisk;
  readonly lacksData?: boolean;
}

/** The restore replaces this volume ID. No storage gives a volume such a name. */
const placeholder = (storage: string, vmid: number, key: string) => `${storage}:vm-${vmid}-received-${key}`;

const storageIn = (volid: string): string => volid.split(':')[0] ?? '';

function receivedDrive(
  key: string,
  text: string,
  disk: MappedDisk | undefined,
  { vmid, storageFor }: ReceivingSite,
): ReceivedVolume | undefined {
  const drive = salvageDrive(key, text);
  if (!drive) {
    if (disk) throw invalidVolume(key);
    return undefined;
  }
  const storage = storageFor(disk?.storage || storageIn(drive.file), key);
  if (isCloudInit(drive) && refersToVolume(drive))
    return { text: formatDrive(key, { file: `${storage}:vm-${vmid}-cloudinit`, media: 'cdrom' }) };
  if (isCdrom(drive))
    return { text: formatDrive(key, { file: 'none', media: 'cdrom' }), lacksData: drive.file !== 'none' };
  if (!disk && !refersToVolume(drive)) return undefined;
  const options = Object.entries(drive).filter(
    ([name]) => !/^(?:volume|format|shared|import-.*)$/.test(name),
  );
  const value = formatDrive(key, { ...Object.fromEntries(options), file: placeholder(storage, vmid, key) });
  return disk ? { text: value, disk: { ...disk, storage } } : { text: value, lacksData: true };
}

/** With `idmap`, which is left out, the files on the volume could belong to root of this node. */
const mountOptions = /^(?:acl|backup|keepattrs|mountoptions|mp|quota|replicate|ro|size)$/;

function receivedMount(key: string, text: string, site: ReceivingSite): ReceivedVolume | undefined {
  const mount = salvageVolume(key, text);
  if (!mount || volumeKind(mount) !== 'volume') return undefined;
  const storage = site.storageFor(storageIn(mount.volume), key);
  const options = Object.entries(mount).filter(([name]) => mountOptions.test(name));
  const hasData = key === 'rootfs' || mount.backup === true;
  const value = formatVolume(key, {
    ...Object.fromEntries(options),
    // The volume starts empty here. A failback must not bring it back in place of the full one.
    ...(hasData ? {} : { backup: false }),
    volume: placeholder(storage, site.vmid, key),
  });
  return {
    text: value,
    ...(hasData ? { disk: { key, device: key, storage, format: 'raw' } } : {}),
    lacksData: !hasData || mount.idmap !== undefined,
  };
}

/**
 * Returns the options of a guest at this site that no source can have set, such as a hook script or a bind mount. An
 * administrator of this site has set them, so they outlast a restore from the source.
 */
export function ownOptions(type: GuestType, present: ConfigProperties): ConfigProperties {
  const { config: rules } = guestDrivers[type];
  const entries = Object.entries(present).filter(([key]) => !isStateKey(type, key) && !isNetKey(key));
  const allowed = allowedOptions(
    type,
    Object.fromEntries(entries.filter(([key]) => !rules.isVolumeKey(key))),
  );
  const isOwn = ([key, text]: [string, string]) => {
    if (rules.isVolumeKey(key))
      return rules.hostPathKind(key, text) !== undefined || /^[^:,]+:iso\//.test(text);
    const separator = key === 'lxc' ? '\n' : ',';
    return !text.split(separator).every((part) => allowed[key]?.split(separator).includes(part));
  };
  return Object.fromEntries(entries.filter(isOwn));
}

/** Returns the config entries of a VM's drives that are excluded from backups. */
export const excludedDrives = (present: ConfigProperties): [string, string][] =>
  Object.entries(present).filter(
    ([key, text]) => guestDrivers.qemu.config.isVolumeKey(key) && salvageDrive(key, text)?.backup === false,
  );
