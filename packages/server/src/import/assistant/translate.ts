/** Maps the volumes and networks in the untrusted description of a guest to this node, and converts the rest. */

import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ImportGuestPlan, ImportTargets } from '@ryokan/api/methods/migration/import-assistant.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { formatSize } from '../../guests/core/config/disk-size.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { completeNetDevice } from '../../guests/lxc/net-device.ts';
import { formatVolume, newVolumeRequest, parseVolume } from '../../guests/lxc/volumes/volume-value.ts';
import { containerFormat, planVolume } from '../../guests/lxc/volumes/volumes.ts';
import { cloudInitKey } from '../../guests/qemu/cloud-init/drive.ts';
import { customVolumes } from '../../guests/qemu/cloud-init/snippets.ts';
import { newestHardware } from '../../guests/qemu/command-line/hardware-version.ts';
import {
  formatDrive,
  isCdrom,
  isCloudInit,
  parseDrive,
  refersToVolume,
  salvageDrive,
} from '../../guests/qemu/drive-value.ts';
import { withMac } from '../../guests/qemu/lifecycle/create.ts';
import { qemuVersion } from '../../guests/qemu/qemu-facts.ts';
import { isVnet } from '../../network/sdn/runtime/vnet-group.ts';
import { printable } from '../../util/text/printable.ts';
import { convertConfig } from '../conversion/convert.ts';
import { hostResourcesOf } from '../conversion/host-resources.ts';
import { isValidValue } from '../conversion/options.ts';
import {
  applyOverrides,
  isCompleteNet,
  type Overrides,
  overridesOf,
  volumeIn,
} from '../conversion/overrides.ts';
import { changedCloudInitKeys } from './cloud-init.ts';
import { type MappedSnippet, mapSnippets } from './snippets.ts';
import type { GuestDescription, SourceNic, SourceNote, SourceVolume } from './source.ts';

export interface MappedVolume extends SourceVolume {
  /** The storage at the source. `storage` is the one here, or empty if the user has yet to choose it. */
  readonly from: string;
}

export interface Translation extends Pick<GuestDescription, 'id' | 'name' | 'type' | 'power' | 'firewall'> {
  /** Each volume is a request for a new one, such as `local:32`. */
  readonly config: ConfigProperties;
  readonly volumes: readonly MappedVolume[];
  /** Keys of the drives that are created instead of copied. */
  readonly emptyDrives: readonly string[];
  readonly nics: ImportGuestPlan['nics'];
  readonly snippets: readonly MappedSnippet[];
  /** The cloud-init instance ID to keep. */
  readonly instanceId?: string | undefined;
  /** The keys that the user has set or omitted. */
  readonly overridden: readonly string[];
  readonly resources: ImportGuestPlan['resources'];
  readonly notes: readonly SourceNote[];
}

const gib = 1024 ** 3;
const maxFirewallLength = 256 * 1024;
/** These keys describe the state of the source's config file, not the guest. */
const stateKeys: readonly string[] = ['digest', 'lock', 'parent'];

export { printable };

/** Looks up `name` in a list of `NAME=VALUE`. A name may contain `=`. */
export const mappedValue = (pairs: readonly string[] | undefined, name: string): string | undefined =>
  pairs?.find((pair) => pair.slice(0, pair.lastIndexOf('=')) === name)?.slice(name.length + 1);

type Targets = ImportTargets & { readonly 'accept-risk'?: boolean };

export const translate = (
  services: GuestServices,
  guest: GuestDescription,
  targets: Targets,
): Promise<Translation> => new Translator(services, guest, targets).run();

class Translator {
  private readonly overrides: Overrides;
  /** The config of the source with the user's changes. */
  private readonly wanted: ConfigProperties;
  private readonly overridden: readonly string[];
  private readonly resolved = new Map<string, string | undefined>(stateKeys.map((key) => [key, undefined]));
  private readonly volumes: MappedVolume[] = [];
  private readonly emptyDrives: string[] = [];
  private readonly nics: ImportGuestPlan['nics'] = [];
  private readonly notes: SourceNote[] = [];

  constructor(
    private readonly services: GuestServices,
    private readonly guest: GuestDescription,
    private readonly targets: Targets,
  ) {
    this.overrides = overridesOf(targets, guest.id);
    const { config, overridden, notes } = applyOverrides(guest.type, guest.config, this.overrides);
    this.wanted = config;
    this.overridden = overridden;
    this.notes.push(
      ...guest.notes.filter(
        ({ key = '', level }) => level === 'blocker' || !this.overrides.omit.includes(key),
      ),
      ...notes,
    );
  }

  private get driver() {
    return guestDrivers[this.guest.type];
  }

  async run(): Promise<Translation> {
    const { services, guest, wanted, resolved, overridden, volumes, emptyDrives, nics, notes } = this;
    const { id, type, power, firewall } = guest;
    const snippets = mapSnippets(services, guest);
    const copied = guest.volumes.filter(({ key }) => this.isCopied(key));
    for (const volume of copied) await this.attempt(volume.key, () => this.addVolume(volume));
    for (const key of Object.keys(wanted))
      if (this.driver.config.isVolumeKey(key) && !resolved.has(key))
        await this.attempt(key, () => this.addUncopiedVolume(key));
    for (const key of this.overrides.copy)
      if (!copied.some((volume) => volume.key === key)) this.note('blocker', key, notCopyableText);
    for (const nic of this.wantedNics()) await this.attempt(nic.key, () => this.addNic(nic));
    if (wanted.cicustom && type === 'qemu' && !overridden.includes('cicustom'))
      await this.attempt('cicustom', () => this.addCloudInitFiles(snippets));
    this.disableHookScript(snippets);
    const { config, notes: changes } = await convertConfig(services, {
      type,
      config: wanted,
      resolved,
      overridden,
    });
    notes.push(...changes);
    if (type === 'qemu') await this.completeVm(config);
    else this.checkContainer(config);
    this.holdBackAutostart(config);
    const instanceId = this.keptInstanceId(config);
    if (firewall && (firewall.length > maxFirewallLength || firewall.includes('\0')))
      this.note('blocker', 'firewall', invalidValue().text ?? '');
    const name = printable(guest.name);
    const mapped = { volumes, emptyDrives, nics, snippets, resources: hostResourcesOf(type, guest.config) };
    return { id, name, type, power, firewall, config, instanceId, overridden, notes, ...mapped };
  }

  /** The user can omit a volume, or attach a folder or disk of this node in its place. */
  private isCopied(key: string): boolean {
    return !this.overrides.omit.includes(key) && !this.chosenVolume(key).startsWith('/');
  }

  /** Returns the volume, path or `STORAGE:SIZE` that the user has set for a key, or an empty string. */
  private chosenVolume(key: string): string {
    return this.overridden.includes(key) ? volumeIn(this.overrides.set.get(key) ?? '') : '';
  }

  private note(level: SourceNote['level'], key: string, message: AnyText): void {
    this.notes.push({ level, key, message });
  }

  private async attempt(key: string, work: () => unknown): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.resolved.set(key, undefined);
      this.note('blocker', key, textOf(error));
    }
  }

  private set(key: string, text: string): void {
    if (!isValidValue(this.guest.type, key, text)) throw invalidValue();
    this.resolved.set(key, text);
  }

  private storageFor(from: string): string | undefined {
    const sameName = this.services.storage.configs().find(({ storage }) => storage === from)?.storage;
    return mappedValue(this.targets['storage-map'], from) ?? this.targets.storage ?? sameName;
  }

  private assertStorage(storage: string, from: string): void {
    if (storage === '')
      throw new RyokanError(
        'parameter',
        msg`[assistant.chooseStorage] choose a storage for the volumes on '${printable(from)}'`,
      );
    this.services.storage.assertContentAllowed(storage, this.driver.volumes.content);
  }

  private async addVolume(volume: SourceVolume): Promise<void> {
    const { key, size, used = size, storage: from } = volume;
    const { config: rules } = this.driver;
    const isNewKey = rules.isVolumeKey(key) && !rules.unusedKeys.includes(key) && !this.resolved.has(key);
    if (!isNewKey || ![size, used].every((bytes) => Number.isSafeInteger(bytes) && bytes >= 0))
      throw invalidValue();
    const chosen = this.chosenVolume(key);
    const request = newVolumeRequest({ volume: chosen });
    if (chosen && (!request || (request.gib > 0 && this.guest.type === 'qemu'))) throw otherVolumeError();
    const storage = request?.storage ?? this.storageFor(from) ?? '';
    const limit = request?.gib ? Math.ceil(request.gib * gib) : size;
    if (limit !== size && limit < (volume.used ?? 0))
      throw new RyokanError(
        'parameter',
        msg`[assistant.tooSmall] the files need ${formatSize(used)}. Choose a larger size`,
      );
    const minSize = request?.gib ? undefined : volume.minSize;
    this.volumes.push({ ...volume, size: limit, minSize, from, storage });
    this.assertStorage(storage, from);
    const { capabilities } = await this.services.storage.driver(storage);
    if (capabilities.imageFormats.length === 0)
      throw new RyokanError(
        'unsupported',
        msg`[backup.noNewVolumes] storage '${storage}' cannot create volumes. Choose another storage`,
      );
    const text = from.startsWith('/') ? this.withoutExclusions(key) : (this.wanted[key] ?? '');
    if (this.guest.type === 'qemu') {
      if (isCdrom(parseDrive(key, text))) throw invalidValue();
      return this.setDrive(key, text, `${storage}:${Math.ceil(size / gib)}`, formatSize(size));
    }
    const needsLimit = limit === 0 && containerFormat(capabilities) !== 'subvol';
    const sizeGib = needsLimit ? assumedGib(used) : limit / gib;
    if (needsLimit)
      this.note(
        'warning',
        key,
        msg`[assistant.sizeAssumed] The volume has no size limit at the source, and gets ${sizeGib} GiB here.`,
      );
    // Backups skip bind mounts, but this data now has no other home.
    const backup = from.startsWith('/') && key !== 'rootfs' ? { backup: true } : {};
    const value = { ...backup, ...parseVolume(key, text), volume: `${storage}:${sizeGib}` };
    const planned = await planVolume(this.services, key, value, { storage, gib: sizeGib });
    this.set(key, formatVolume(key, { ...value, size: formatSize(planned.size) }));
  }

  /** A disk or folder of the old host is usually excluded from backups and replication, but its copy has no other protection. */
  private withoutExclusions(key: string): string {
    const parts = (this.wanted[key] ?? '').split(',');
    const chosen = this.overrides.set.get(key)?.split(',') ?? [];
    const dropped = parts.filter(
      (part) => /^(?:backup|replicate)=(?:0|no|off|false)$/i.test(part) && !chosen.includes(part),
    );
    if (dropped.length > 0)
      this.note(
        'info',
        key,
        msg`[assistant.exclusionDropped] The copy is an ordinary volume, so it does not keep ${dropped.join(', ')}. To exclude it again, use --set.`,
      );
    return parts.filter((part) => !dropped.includes(part)).join(',');
  }

  /** Keeps the options of a drive, except those that select or describe its data. */
  private setDrive(key: string, text: string, file: string, size?: string): void {
    const options = Object.entries(parseDrive(key, text)).filter(
      ([name]) => !/^(?:volume|format|size|shared|import-.*)$/.test(name),
    );
    this.set(key, formatDrive(key, { ...Object.fromEntries(options), file, ...(size ? { size } : {}) }));
  }

  /** Includes the devices that the user has added, and those without a bridge. */
  private wantedNics(): SourceNic[] {
    const known = this.guest.nics.filter(({ key }) => !this.overrides.omit.includes(key));
    const others = this.overridden.filter((key) => /^net\d+$/.test(key) && key in this.wanted);
    return [
      ...known,
      ...others.flatMap((key) => (known.some((nic) => nic.key === key) ? [] : { key, network: '' })),
    ];
  }

  private addNic({ key, network: from, vlan: groupVlan }: SourceNic): void {
    const text = this.wanted[key];
    if (!/^net\d{1,2}$/.test(key) || text === undefined) throw invalidValue();
    const sameName = /^[\w.-]{1,15}$/.test(from) ? from : undefined;
    const mapped = mappedValue(this.targets['network-map'], from);
    const target = mapped ?? this.targets.bridge ?? sameName;
    const [mappedBridge, mappedVlan] = target?.split(':') ?? [];
    const member = (name: string, value = '') => new RegExp(`(?:^|,)${name}=([^,]+)`).exec(value)?.[1];
    const chosen = this.overridden.includes(key) ? this.overrides.set.get(key) : undefined;
    const chosenBridge = member('bridge', chosen);
    const bridge = chosenBridge ?? mappedBridge;
    // A device that the user has set stays in its VLAN, unless the value names a tag, or is complete with a bridge.
    const isUntagged = chosenBridge !== undefined && isCompleteNet(this.guest.type, chosen ?? '');
    const vlan =
      member('tag', chosen) ?? (isUntagged ? '' : (mappedVlan ?? member('tag', this.guest.config[key])));
    // Only the default bridge is shared by several port groups. Any other target may already be in the VLAN.
    const isShared =
      (chosenBridge ?? mapped) === undefined &&
      this.targets.bridge !== undefined &&
      !isVnet(this.targets.bridge);
    const tag = Number(vlan ?? (isShared ? groupVlan : 0)) || undefined;
    this.nics.push({ key, from, bridge, tag, ...(groupVlan ? { 'source-vlan': groupVlan } : {}) });
    if (bridge === undefined)
      throw new RyokanError(
        'parameter',
        msg`[assistant.chooseBridge] choose a bridge for the network '${printable(from)}'`,
      );
    if (groupVlan && vlan === undefined && !tag)
      this.note(
        'warning',
        key,
        msg`[assistant.vlanNotKept] The port group '${printable(from)}' has the VLAN ${groupVlan}, but the device gets no tag. Unless '${bridge}' is already in this VLAN, add the VLAN to the network mapping.`,
      );
    const kept = text.split(',').filter((part) => !/^(?:bridge|tag)=/.test(part));
    const value = [...kept, `bridge=${bridge}`, ...(tag ? [`tag=${tag}`] : [])].join(',');
    const { store } = this.services;
    this.set(key, this.guest.type === 'qemu' ? withMac(value, store) : completeNetDevice(key, value, store));
  }

  private async completeVm(config: Record<string, string>): Promise<void> {
    Object.assign(config, { ...newestHardware, ...config });
    // A VM from Proxmox VE derives its machine version from `meta`, even if that is missing.
    if (this.guest.vmid === undefined)
      config.meta ??= `creation-qemu=${(await qemuVersion(join(this.services.paths.run, 'qemu-version'))).text}`;
  }

  /** Handles the drives that are created empty, and checks a volume that the user has chosen. */
  private async addUncopiedVolume(key: string): Promise<void> {
    const chosen = this.chosenVolume(key);
    const drive = this.guest.type === 'qemu' ? salvageDrive(key, this.wanted[key] ?? '') : undefined;
    const isState = (key === 'efidisk0' || key === 'tpmstate0') && drive && refersToVolume(drive);
    if (drive && (isCloudInit(drive) || isState)) {
      const [from = ''] = drive.file.split(':');
      const storage = chosen ? from : (this.volumes[0]?.storage ?? this.storageFor(from) ?? '');
      this.assertStorage(storage, this.volumes[0]?.from ?? from);
      this.setDrive(key, this.wanted[key] ?? '', `${storage}:${isCloudInit(drive) ? 'cloudinit' : 1}`);
      this.emptyDrives.push(key);
    } else if (!this.overridden.includes(key)) return;
    else if (drive && isCdrom(drive) && /^[^:/]+:iso\//.test(chosen))
      await this.services.storage.info(chosen);
    // Without a volume of the user's choice, the value would still have that of the source.
    else if (!/^(?:\/|none$|cdrom$)/.test(chosen)) throw otherVolumeError();
  }

  /** Without its files, cloud-init would set the guest up again as a new instance. */
  private addCloudInitFiles(snippets: readonly MappedSnippet[]): void {
    const parts = customVolumes(this.wanted.cicustom).map(([part, volid]) => {
      const snippet = snippets.find(({ from }) => from === volid);
      if (snippet) return `${part}=${snippet.volid}`;
      throw new RyokanError(
        'unsupported',
        msg`[assistant.snippetMissing] the snippet '${printable(volid)}' cannot be copied. It must be a text file, and a storage here must allow snippets`,
      );
    });
    this.set('cicustom', parts.join(','));
  }

  /** With the old ID, the guest would ignore a changed setting, such as a new address. */
  private keptInstanceId(config: ConfigProperties): string | undefined {
    const { cloudInit } = this.guest;
    const key = cloudInitKey(config);
    if (!cloudInit || key === undefined || this.overridden.includes('ci-instance')) return undefined;
    const changed = changedCloudInitKeys(cloudInit.properties, this.wanted).join(', ');
    this.note(
      'info',
      key,
      changed
        ? msg`[assistant.newInstance] To apply the changed options (${changed}), cloud-init treats the VM as a new instance and generates new SSH host keys.`
        : msg`[assistant.instanceKept] The VM keeps its cloud-init instance ID, and with it its SSH host keys.`,
    );
    return changed ? undefined : cloudInit.id;
  }

  private checkContainer(config: ConfigProperties): void {
    if (config.rootfs === undefined && !this.resolved.has('rootfs'))
      this.note(
        'blocker',
        'rootfs',
        msg`[assistant.noRoot] The root file system is not a storage volume. Copy its data with --copy rootfs.`,
      );
    if (config.unprivileged !== '1')
      this.note(
        'warning',
        'unprivileged',
        msg`[assistant.privileged] The container is privileged, so its root user is also root on this node. Import or rehearse it only if you trust it.`,
      );
  }

  private disableHookScript(snippets: readonly MappedSnippet[]): void {
    const script = snippets.find(({ from }) => from === this.wanted.hookscript);
    if (!script) return;
    this.resolved.set('hookscript', undefined);
    this.note(
      'omitted',
      'hookscript',
      msg`[assistant.scriptOmitted] The script is copied to '${script.volid}' but not enabled, because it would run as root. Review it first.`,
    );
  }

  /** A guest that stays off needs no confirmation, so the next boot of the node must not start it either. */
  private holdBackAutostart(config: Record<string, string>): void {
    if (
      !Number(config.onboot) ||
      this.targets['accept-risk'] ||
      !this.notes.some(({ lacksData }) => lacksData)
    )
      return;
    config.onboot = '0';
    this.note(
      'warning',
      'onboot',
      msg`[assistant.noAutostart] The start at boot is disabled, unless you confirm that the guest may run without the missing data.`,
    );
  }
}

/** Returns about twice the used space, in coarse steps. A new size would discard the copy that was made so far. */
function assumedGib(usedBytes: number): number {
  const wanted = Math.max(8, (2 * usedBytes) / gib);
  const step = 2 ** Math.floor(Math.log2(wanted)) / 4;
  return Math.ceil(wanted / step) * step;
}

const notCopyableText = msg`[assistant.notCopyable] Only a bind mount or passed-through disk of a Proxmox VE guest can be copied, and not if it is also mapped or omitted.`;

const otherVolumeError = () =>
  new RyokanError(
    'parameter',
    msg`[assistant.otherVolume] enter a path or ISO image of this node, or for a volume that is copied, STORAGE:0. Add other volumes after the import`,
  );

const invalidValue = () =>
  new RyokanError('parameter', msg`[assistant.invalidValue] the value at the source is not valid here`);
