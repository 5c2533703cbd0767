/** Turns the untrusted description of a guest into a config for this node, with a note for every difference. */
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ImportGuestPlan, ImportTargets } from '@ryokan/api/methods/migration/import-assistant.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import {
  type ConfigProperties,
  newConfigFile,
  serializeConfigFile,
} from '../../guests/core/config/config-file.ts';
import { formatSize } from '../../guests/core/config/disk-size.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { completeNetDevice } from '../../guests/lxc/net-device.ts';
import { formatVolume, parseVolume } from '../../guests/lxc/volumes/volume-value.ts';
import { containerFormat, planVolume } from '../../guests/lxc/volumes/volumes.ts';
import { customVolumes } from '../../guests/qemu/cloud-init/snippets.ts';
import {
  formatDrive,
  isCdrom,
  isCloudInit,
  parseDrive,
  salvageDrive,
} from '../../guests/qemu/drive-value.ts';
import { withMac } from '../../guests/qemu/lifecycle/create.ts';
import { qemuVersion } from '../../guests/qemu/qemu-facts.ts';
import { allowedOptions } from './options.ts';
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
  readonly notes: readonly SourceNote[];
}

const gib = 1024 ** 3;
const maxFirewallLength = 256 * 1024;
/** These keys describe the state of the source's config file, not the guest. */
const stateKeys: readonly string[] = ['digest', 'lock', 'parent'];

/** Makes a string from a source safe to show in a log or terminal. */
export const printable = (text: string): string => text.replace(/\p{C}/gu, ' ').slice(0, 200);

/** Looks up `name` in a list of `NAME=VALUE`. A name may contain `=`. */
export const mappedValue = (pairs: readonly string[] | undefined, name: string): string | undefined =>
  pairs?.find((pair) => pair.slice(0, pair.lastIndexOf('=')) === name)?.slice(name.length + 1);

export const translate = (
  services: GuestServices,
  guest: GuestDescription,
  targets: ImportTargets,
): Promise<Translation> => new Translator(services, guest, targets).run();

class Translator {
  private readonly config: Record<string, string> = {};
  private readonly volumes: MappedVolume[] = [];
  private readonly emptyDrives: string[] = [];
  private readonly nics: ImportGuestPlan['nics'] = [];
  private readonly notes: SourceNote[] = [];

  constructor(
    private readonly services: GuestServices,
    private readonly guest: GuestDescription,
    private readonly targets: ImportTargets,
  ) {}

  private get driver() {
    return guestDrivers[this.guest.type];
  }

  async run(): Promise<Translation> {
    const { guest, config, volumes, emptyDrives, nics, notes } = this;
    const { id, type, power, firewall } = guest;
    const snippets = mapSnippets(this.services, guest);
    notes.push(...guest.notes);
    for (const volume of guest.volumes) await this.attempt(volume.key, () => this.addVolume(volume));
    for (const nic of guest.nics) await this.attempt(nic.key, () => this.addNic(nic));
    await this.addOptions();
    if (type === 'qemu') await this.completeVm(snippets);
    else this.checkContainer();
    if (firewall && (firewall.length > maxFirewallLength || firewall.includes('\0')))
      this.note('blocker', 'firewall', invalidValue().text ?? '');
    this.reportOmissions(snippets);
    const name = printable(guest.name);
    return { id, name, type, power, firewall, config, volumes, emptyDrives, nics, snippets, notes };
  }

  private note(level: SourceNote['level'], key: string, message: AnyText): void {
    this.notes.push({ level, key, message });
  }

  private async attempt(key: string, work: () => unknown, level: SourceNote['level'] = 'blocker') {
    try {
      await work();
    } catch (error) {
      this.note(level, key, textOf(error));
    }
  }

  private set(key: string, text: string): void {
    if (this.driver.config.invalidKeys({ [key]: text }, false).length > 0) throw invalidValue();
    // This throws for a line break, which would add a key to the file.
    serializeConfigFile(newConfigFile({ [key]: text }), this.guest.type);
    this.config[key] = text;
  }

  private storageFor(from: string): string | undefined {
    const sameName = this.services.storage.configs().find(({ storage }) => storage === from)?.storage;
    return mappedValue(this.targets['storage-map'], from) ?? this.targets.storage ?? sameName;
  }

  private assertStorage(storage: string, from: string): void {
    if (storage === '')
      throw new RyokanError(
        'parameter',
        msg('assistant.chooseStorage')`Choose a storage for the volumes on '${printable(from)}'.`,
      );
    this.services.storage.assertContentAllowed(storage, this.driver.volumes.content);
  }

  private async addVolume(volume: SourceVolume): Promise<void> {
    const { key, size, used = size, storage: from } = volume;
    const { config: rules } = this.driver;
    const isNewKey = rules.isVolumeKey(key) && !rules.unusedKeys.includes(key) && !(key in this.config);
    if (!isNewKey || ![size, used].every((bytes) => Number.isSafeInteger(bytes) && bytes >= 0))
      throw invalidValue();
    const storage = this.storageFor(from) ?? '';
    this.volumes.push({ ...volume, from, storage });
    this.assertStorage(storage, from);
    const { capabilities } = await this.services.storage.driver(storage);
    if (capabilities.imageFormats.length === 0)
      throw new RyokanError(
        'unsupported',
        msg('backup.noNewVolumes')`Storage '${storage}' cannot create volumes. Choose another storage`,
      );
    if (this.guest.type === 'qemu') {
      if (isCdrom(parseDrive(key, this.guest.config[key] ?? ''))) throw invalidValue();
      return this.setDrive(key, `${storage}:${Math.ceil(size / gib)}`, formatSize(size));
    }
    const needsLimit = size === 0 && containerFormat(capabilities) !== 'subvol';
    const sizeGib = needsLimit ? Math.max(8, Math.ceil((2 * used) / gib)) : size / gib;
    if (needsLimit)
      this.note(
        'warning',
        key,
        msg(
          'assistant.sizeAssumed',
        )`The volume has no size limit at the source, and gets ${sizeGib} GiB here.`,
      );
    const value = { ...parseVolume(key, this.guest.config[key] ?? ''), volume: `${storage}:${sizeGib}` };
    const planned = await planVolume(this.services, key, value, { storage, gib: sizeGib });
    this.set(key, formatVolume(key, { ...value, size: formatSize(planned.size) }));
  }

  /** Keeps the options of a drive, except those that select or describe its data. */
  private setDrive(key: string, file: string, size?: string): void {
    const options = Object.entries(parseDrive(key, this.guest.config[key] ?? '')).filter(
      ([name]) => !/^(?:volume|format|size|shared|import-.*)$/.test(name),
    );
    this.set(key, formatDrive(key, { ...Object.fromEntries(options), file, ...(size ? { size } : {}) }));
  }

  private addNic({ key, network: from }: SourceNic): void {
    const text = this.guest.config[key];
    if (!/^net\d{1,2}$/.test(key) || text === undefined) throw invalidValue();
    const sameName = /^[\w.-]{1,15}$/.test(from) ? from : undefined;
    const target = mappedValue(this.targets['network-map'], from) ?? this.targets.bridge ?? sameName;
    const [bridge, vlan = /(?:^|,)tag=(\d+)/.exec(text)?.[1]] = target?.split(':') ?? [];
    const tag = Number(vlan) || undefined;
    this.nics.push({ key, from, bridge, tag });
    if (bridge === undefined)
      throw new RyokanError(
        'parameter',
        msg('assistant.chooseBridge')`Choose a bridge for the network '${printable(from)}'.`,
      );
    const kept = text.split(',').filter((member) => !/^(?:bridge|tag)=/.test(member));
    const value = [...kept, `bridge=${bridge}`, ...(tag ? [`tag=${tag}`] : [])].join(',');
    const { store } = this.services;
    this.set(key, this.guest.type === 'qemu' ? withMac(value, store) : completeNetDevice(key, value, store));
  }

  private async addOptions(): Promise<void> {
    const { type, config } = this.guest;
    const options = Object.entries(config).filter(([key]) => !this.driver.config.isVolumeKey(key));
    for (const [key, text] of Object.entries(allowedOptions(type, Object.fromEntries(options)))) {
      await this.attempt(key, () => this.set(key, text), 'omitted');
      const before = config[key] ?? text;
      if (before !== text)
        this.note(
          'omitted',
          key,
          msg('assistant.reduced')`'${printable(before)}' becomes '${printable(text)}'.`,
        );
    }
  }

  private async completeVm(snippets: readonly MappedSnippet[]): Promise<void> {
    const { guest, config } = this;
    for (const key of Object.keys(guest.config))
      if (this.driver.config.isVolumeKey(key) && !guest.volumes.some((volume) => volume.key === key))
        await this.attempt(key, () => this.addUncopiedDrive(key));
    if (guest.config.cicustom) await this.attempt('cicustom', () => this.addCloudInitFiles(snippets));
    if (config.boot)
      config.boot = config.boot.replace(/(?<=order=)[^,]*/, (order) =>
        order
          .split(';')
          .filter((key) => key in config)
          .join(';'),
      );
    // A VM from Proxmox VE derives its machine version from `meta`, even if that is missing.
    if (guest.vmid === undefined)
      config.meta ??= `creation-qemu=${await qemuVersion(join(this.services.paths.run, 'qemu-version'))}`;
  }

  private addUncopiedDrive(key: string): void {
    const drive = salvageDrive(key, this.guest.config[key] ?? '');
    if (!drive || this.driver.config.unusedKeys.includes(key)) return;
    if (isCloudInit(drive) || key === 'efidisk0' || key === 'tpmstate0') {
      const [from = ''] = drive.file.split(':');
      const storage = this.volumes[0]?.storage ?? this.storageFor(from) ?? '';
      this.assertStorage(storage, this.volumes[0]?.from ?? from);
      this.setDrive(key, `${storage}:${isCloudInit(drive) ? 'cloudinit' : 1}`);
      this.emptyDrives.push(key);
    } else if (isCdrom(drive)) {
      this.set(key, 'none,media=cdrom');
      if (drive.file !== 'none')
        this.note(
          'omitted',
          key,
          msg(
            'assistant.discOmitted',
          )`The disc '${printable(drive.file)}' is not copied, so the drive is empty.`,
        );
    }
  }

  /** Without its files, cloud-init would set the guest up again as a new instance. */
  private addCloudInitFiles(snippets: readonly MappedSnippet[]): void {
    const parts = customVolumes(this.guest.config.cicustom).map(([part, volid]) => {
      const snippet = snippets.find(({ from }) => from === volid);
      if (snippet) return `${part}=${snippet.volid}`;
      throw new RyokanError(
        'unsupported',
        msg(
          'assistant.snippetMissing',
        )`The snippet '${printable(volid)}' cannot be copied. It must be a text file, and a storage here must allow snippets.`,
      );
    });
    this.set('cicustom', parts.join(','));
  }

  private checkContainer(): void {
    if (!this.guest.volumes.some(({ key }) => key === 'rootfs'))
      this.note(
        'blocker',
        'rootfs',
        msg('assistant.noRoot')`The root file system is not a storage volume, so it cannot be copied.`,
      );
    if (this.config.unprivileged !== '1')
      this.note(
        'warning',
        'unprivileged',
        msg(
          'assistant.privileged',
        )`The container is privileged, so its root user is also root on this node. Import or rehearse it only if you trust it.`,
      );
  }

  private reportOmissions(snippets: readonly MappedSnippet[]): void {
    const reported = this.notes.flatMap(({ level, key }) =>
      ['omitted', 'blocker'].includes(level) ? [key] : [],
    );
    for (const [key, text] of Object.entries(this.guest.config)) {
      if (key in this.config || stateKeys.includes(key) || reported.includes(key)) continue;
      const script = snippets.find(({ from }) => from === text);
      this.note(
        'omitted',
        key,
        script
          ? msg(
              'assistant.scriptOmitted',
            )`The script is copied to '${script.volid}' but not enabled, because it would run as root. Review it first.`
          : msg(
              'assistant.omitted',
            )`'${printable(text)}' is not imported. Set it up again if the guest needs it.`,
      );
    }
  }
}

const invalidValue = () =>
  new RyokanError('parameter', msg('assistant.invalidValue')`The value at the source is not valid here.`);
