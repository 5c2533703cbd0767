/**
 * Finds the guest configs that refer to a volume. Everything that asks whether a volume is in use starts here. The raw
 * text is searched, so that invalid values and damaged configs count too. A config may name a volume by its ID, by
 * another storage on the same backend, with or without the base of a linked clone, or by its path on the host.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore, Doc } from '../../config-store/store.ts';
import { storageLinkResolver } from '../../host/standard-paths.ts';
import { isShared, locationId, mountPointOf, mountsItself } from '../core/config/storage-config.ts';
import type { StorageConfig } from '../core/driver.ts';
import type { StorageManager } from '../core/manager.ts';

export interface VolumeUserServices {
  readonly store: ConfigStore;
  readonly storage: Pick<StorageManager, 'config' | 'configs'>;
  readonly settings: { readonly node: string };
}

/** A config line that refers to a volume. */
export interface VolumeUser {
  readonly vmid: number;
  readonly node: string;
  /** Path and text of the whole config. */
  readonly path: string;
  readonly text: string;
  /** Name of the snapshot or `PENDING`. Undefined for the current config. */
  readonly section: string | undefined;
  /** Undefined if the line is damaged. */
  readonly key: string | undefined;
  /** True if the line refers to a linked clone of the volume. */
  readonly isClone: boolean;
  /** False if the guest is on another node and the storage is local, so that the name means a volume of that node. */
  readonly isSameVolume: boolean;
  /**
   * Set if the line names a Ceph storage with other monitors, which may belong to another cluster. Such a line protects
   * the volume, but is no reason to change that guest or to read its disk.
   */
  readonly isUncertain?: true;
}

/** Returns true unless the line only lists the volume as an unused disk or as the base of a linked clone. */
export const isAttached = ({ key = '', isClone }: VolumeUser): boolean =>
  !isClone && !/^unused\d+$/.test(key);

export const volumeInUseError = (volid: string, user: VolumeUser): RyokanError =>
  new RyokanError(
    'state',
    msg`[storage.volumeInUse] volume '${volid}' is used by guest ${user.vmid} as '${user.key ?? '?'}'. Detach it there first`,
  );

export const findVolumeUsers = (services: VolumeUserServices, volid: string): VolumeUser[] =>
  indexVolumeUsers(services, parseVolumeId(volid).storage)(volid);

/** Up to this number of volumes, searching the configs for each name is faster than parsing all of them. */
const maxSearches = 20;

/**
 * Reads all configs once, and returns a function that looks up the users of a volume of the storage. Tests pass their own
 * `root` of the host.
 */
export function indexVolumeUsers(
  { store, storage, settings }: VolumeUserServices,
  storageId: string,
  root = '/',
): (volid: string) => VolumeUser[] {
  const resolveLink = storageLinkResolver(root);
  const resolved = (config: StorageConfig): StorageConfig => {
    const { path } = config.properties;
    return path === undefined
      ? config
      : { ...config, properties: { ...config.properties, path: resolveLink(path) } };
  };
  const own = resolved(storage.config(storageId));
  const aliases = storage.configs().filter((config) => locationId(resolved(config)) === locationId(own));
  const byId = new Map([...aliases.map((config) => [config.storage, config] as const), [storageId, own]]);
  const shared = [own, ...aliases].some(isShared);
  const docs = store.list('nodes/');
  const view = { own, byId, shared, resolveLink, node: settings.node };
  let searches = 0;
  let ofAllConfigs: ReturnType<typeof indexConfigs> | undefined;
  return (volid) => {
    if (++searches > maxSearches) ofAllConfigs ??= indexConfigs(docs, view);
    return (ofAllConfigs ?? indexConfigs(docsThatMayName(docs, volid), view))(volid);
  };
}

/** Every reference to a volume contains its file name without `.raw`, unless the device mapper doubles the hyphens. */
function docsThatMayName(docs: readonly Doc[], volid: string): Doc[] {
  const stem = fileOf(lastImageOf(volid)).replace(/\.raw$/, '');
  return docs.filter(({ text }) => text.includes(stem) || text.includes('--'));
}

interface StorageView {
  readonly own: StorageConfig;
  /** The storage and its aliases. */
  readonly byId: ReadonlyMap<string, StorageConfig>;
  readonly shared: boolean;
  readonly resolveLink: (path: string) => string;
  readonly node: string;
}

function indexConfigs(
  docs: Doc[],
  { own, byId, shared, resolveLink, node }: StorageView,
): (volid: string) => VolumeUser[] {
  const byName = new Map<string, VolumeUser[]>();
  const damaged: { line: string; user: VolumeUser }[] = [];
  const add = (name: string, user: VolumeUser) => {
    // A leftover names its image without the VMID folder.
    for (const key of new Set([name, fileOf(name)])) byName.set(key, [...(byName.get(key) ?? []), user]);
  };
  for (const { line, ...place } of configLines({ list: () => docs })) {
    // Apart from the colon after its key, such a line has nothing that a volume ID or a path needs.
    if (place.key !== undefined && !line.includes('/') && !line.includes(':', place.key.length + 1)) continue;
    const user = { ...place, isClone: false, isSameVolume: shared || place.node === node };
    if (user.key === undefined) damaged.push({ line, user });
    for (const word of line.split(/[\s,="']+/)) {
      const colon = word.indexOf(':');
      const alias = colon > 0 ? byId.get(word.slice(0, colon)) : undefined;
      if (word.startsWith('/') && mayBeOn(own, resolveLink(word)))
        for (const name of namesInPath(word)) add(name, user);
      else if (alias)
        for (const [i, name] of imageNames(word.slice(colon + 1))
          .reverse()
          .entries())
          add(name, {
            ...user,
            isClone: i > 0,
            ...(alias.properties.monhost !== own.properties.monhost && { isUncertain: true }),
          });
    }
  }
  return (volid) => {
    const name = lastImageOf(volid);
    // On btrfs, a raw image is stored in a directory without the extension.
    const names = own.type === 'btrfs' ? new Set([name, name.replace(/\.raw$/, '')]) : [name];
    return [
      ...[...names].flatMap((candidate) => byName.get(candidate) ?? []),
      ...damaged.flatMap(({ line, user }) => (line.includes(fileOf(name)) ? user : [])),
    ];
  };
}

type ConfigLine = Omit<VolumeUser, 'isClone' | 'isSameVolume'> & { readonly line: string };

/** Yields the lines of all guest configs, except for notes and the previous values of cloud-init options. */
export function* configLines(store: Pick<ConfigStore, 'list'>): Generator<ConfigLine> {
  for (const { path, text } of store.list('nodes/')) {
    const [, node, vmid] = /^nodes\/([^/]+)\/(?:qemu-server|lxc)\/(\d+)\.conf$/.exec(path) ?? [];
    if (node === undefined) continue;
    let section: string | undefined;
    for (const line of text.split('\n')) {
      const header = /^\[(.+)\]\s*$/.exec(line)?.[1];
      if (header !== undefined) section = header;
      else if (!/^(#|description:|$)/.test(line) && section !== 'special:cloudinit')
        yield { vmid: Number(vmid), node, path, text, section, key: /^([\w.-]+):\s/.exec(line)?.[1], line };
    }
  }
}

/** Splits a name such as `99/base-99-disk-0.raw/100/vm-100-disk-0.qcow2` into images, each with its VMID folder. */
const imageNames = (name: string): string[] => name.match(/(?:(?<![^/])\d+\/)?[^/]+/g) ?? [];

const lastImageOf = (volid: string): string => imageNames(parseVolumeId(volid).name).at(-1) ?? '';

const fileOf = (image: string): string => image.slice(image.indexOf('/') + 1);

/** Returns the volume names that a host path may contain. The device mapper doubles the hyphens in a name. */
function namesInPath(path: string): Set<string> {
  const device = /(?:vm|base)-\d+-[^/]+?(?=(?:-part\d+)?$)/.exec(path.replaceAll('--', '-'));
  return new Set([...imageNames(path), ...(device ?? [])]);
}

/** Returns false if the host path is certainly on another storage, where the same name means another volume. */
function mayBeOn(config: StorageConfig, path: string): boolean {
  const { vgname, pool, path: folder } = config.properties;
  if (folder !== undefined || mountsItself(config))
    return path.startsWith(`${mountPointOf(config).replace(/(?<!\/)\/+$/, '')}/`);
  if (!path.startsWith('/dev/')) return vgname === undefined;
  return path.replaceAll('--', '-').includes(vgname ?? pool ?? '');
}
