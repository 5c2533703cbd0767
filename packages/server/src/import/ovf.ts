/**
 * Parses an OVF descriptor (DSP0243 versions 0.9 to 2.x, and the oVirt dialect). The result lists the files,
 * disks and networks, and the hardware items of the first virtual system. Mapping the result to a VM config
 * is a separate step.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  child,
  children,
  childText,
  descendant,
  parseXml,
  type XmlElement,
} from '../storage/sources/import/xml.ts';
import type { OsHints } from './os-types.ts';

/**
 * Values of CIM_ResourceAllocationSettingData.ResourceType. The value for sound cards is specific to
 * VirtualBox.
 */
export const itemType = {
  other: 1,
  processor: 3,
  memory: 4,
  ideController: 5,
  scsiController: 6,
  ethernet: 10,
  floppy: 14,
  cdDrive: 15,
  dvdDrive: 16,
  disk: 17,
  otherStorage: 20,
  serialPort: 21,
  usbController: 23,
  graphics: 24,
  sound: 35,
} as const;

export interface OvfFile {
  /** File reference as written in the descriptor: a relative path or a URL. */
  readonly href: string;
  readonly compressed: boolean;
  /** True if the file is split into chunks. */
  readonly chunked: boolean;
}

export interface OvfDisk {
  readonly id: string;
  /** Undefined for an empty disk. */
  readonly file?: OvfFile | undefined;
  /** Capacity in bytes. */
  readonly capacity?: number | undefined;
  /** True for a delta disk, which stores only the differences from its parent. */
  readonly hasParent: boolean;
  /** Bus name, such as `VirtIO_SCSI`. oVirt only. */
  readonly interface?: string | undefined;
}

/** A virtual hardware item (CIM_ResourceAllocationSettingData). */
export interface OvfItem {
  readonly type: number;
  readonly subType: string;
  /** Display name, such as `Hard Disk 1`. */
  readonly name: string;
  readonly id: string;
  readonly parent?: string | undefined;
  readonly addressOnParent?: number | undefined;
  readonly address?: string | undefined;
  readonly quantity?: number | undefined;
  readonly units?: string | undefined;
  readonly hostResource?: string | undefined;
  readonly connection?: string | undefined;
  readonly coresPerSocket?: number | undefined;
  /** VMware's number of the PCI slot, such as 192. */
  readonly pciSlot?: number | undefined;
}

export interface OvfMachine {
  readonly name?: string | undefined;
  readonly annotation?: string | undefined;
  readonly os: OsHints;
  readonly items: readonly OvfItem[];
  readonly disks: ReadonlyMap<string, OvfDisk>;
  readonly files: ReadonlyMap<string, OvfFile>;
  /**
   * Additional `Config` entries, such as `firmware` and `bootOptions.efiSecureBootEnabled`. Keys are
   * lowercased.
   */
  readonly settings: ReadonlyMap<string, string>;
  /** VirtualBox-specific extensions. */
  readonly virtualBox?: VirtualBoxMachine | undefined;
  /** Number of virtual systems in the descriptor. Only the first one is parsed. */
  readonly systems: number;
}

export interface VirtualBoxMachine {
  readonly efi: boolean;
  readonly tpm: boolean;
  /** MAC addresses of the enabled network devices, in order. */
  readonly macs: readonly string[];
}

/** Parses a descriptor. Throws RyokanError 'unsupported' if it does not describe a virtual machine. */
export function parseOvf(source: string): OvfMachine {
  const envelope = parseXml(source);
  const systems = systemsOf(envelope);
  const [system] = systems;
  const hardware = section(system, 'VirtualHardwareSection');
  if (envelope.name !== 'Envelope' || !system || !hardware) {
    throw new RyokanError(
      'unsupported',
      msg`[import.noMachine] the OVF descriptor does not describe a virtual machine`,
    );
  }
  const files = filesOf(envelope);
  return {
    name: childText(system, 'Name') ?? system.attributes.get('id'),
    annotation: childText(section(system, 'AnnotationSection'), 'Annotation'),
    os: osOf(system),
    items: itemsOf(hardware, defaultConfiguration(envelope)),
    files,
    disks: disksOf(envelope, files, propertiesOf(envelope, systems)),
    settings: new Map(
      children(hardware, 'Config').map((setting) => [
        (setting.attributes.get('key') ?? '').toLowerCase(),
        setting.attributes.get('value') ?? '',
      ]),
    ),
    virtualBox: virtualBoxOf(system),
    systems: systems.length,
  };
}

/**
 * Returns all virtual systems, including those in nested collections. OVF 0.9 uses the element name
 * `Content`.
 */
function systemsOf(element: XmlElement): XmlElement[] {
  return element.children.flatMap((candidate) => {
    if (candidate.name === 'VirtualSystem' || candidate.name === 'Content') return [candidate];
    return candidate.name === 'VirtualSystemCollection' ? systemsOf(candidate) : [];
  });
}

/**
 * Finds a section of an envelope or system. It is either an element with that name or, in OVF 0.9 and oVirt,
 * an element such as `<Section xsi:type="ovf:DiskSection_Type">`.
 */
function section(element: XmlElement | undefined, name: string): XmlElement | undefined {
  const type = new RegExp(`(?:^|:)${name}(?:_Type)?$`);
  return (
    child(element, name) ??
    children(element, 'Section').find((candidate) => type.test(candidate.attributes.get('type') ?? ''))
  );
}

/**
 * Returns the default values of the properties that a user can set at deployment, keyed by
 * `class.key.instance`.
 */
function propertiesOf(envelope: XmlElement, systems: readonly XmlElement[]): Map<string, string> {
  const values = new Map<string, string>();
  for (const product of [envelope, ...systems].flatMap((element) => children(element, 'ProductSection'))) {
    const [kind, instance] = [product.attributes.get('class'), product.attributes.get('instance')];
    for (const property of children(product, 'Property')) {
      const key = property.attributes.get('key') ?? '';
      const value = property.attributes.get('value') ?? child(property, 'Value')?.attributes.get('value');
      if (value === undefined) continue;
      values.set([kind, key, instance].filter(Boolean).join('.'), value);
    }
  }
  return values;
}

function filesOf(envelope: XmlElement): Map<string, OvfFile> {
  const files = children(child(envelope, 'References'), 'File').map(({ attributes }): [string, OvfFile] => [
    attributes.get('id') ?? '',
    {
      href: attributes.get('href') ?? '',
      compressed: !['', 'identity'].includes(attributes.get('compression') ?? ''),
      chunked: attributes.has('chunkSize'),
    },
  ]);
  return new Map(files);
}

function disksOf(
  envelope: XmlElement,
  files: ReadonlyMap<string, OvfFile>,
  properties: ReadonlyMap<string, string>,
): Map<string, OvfDisk> {
  const disks = children(section(envelope, 'DiskSection'), 'Disk').map(
    ({ attributes }): [string, OvfDisk] => {
      const id = attributes.get('diskId') ?? '';
      const reference = attributes.get('fileRef') ?? '';
      return [
        id,
        {
          id,
          // oVirt references a file by its path.
          file:
            files.get(reference) ?? [...files.values()].find(({ href }) => href !== '' && href === reference),
          capacity: capacityOf(attributes, properties),
          // oVirt writes an empty `parentRef` for a disk without a parent.
          hasParent: (attributes.get('parentRef') ?? '') !== '',
          interface: attributes.get('disk-interface'),
        },
      ];
    },
  );
  return new Map(disks);
}

/**
 * Returns the disk capacity in bytes. The value may reference a property, such as `${disk.size}`. oVirt
 * export domains use a `size` attribute in GiB instead.
 */
function capacityOf(
  attributes: ReadonlyMap<string, string>,
  properties: ReadonlyMap<string, string>,
): number | undefined {
  const capacityText = attributes.get('capacity');
  if (capacityText === undefined) {
    const size = attributes.has('volume-format') ? numberOf(attributes.get('size')) : undefined;
    return size === undefined ? undefined : size * 1024 ** 3;
  }
  const [, property] = /^\$\{(.+)\}$/.exec(capacityText) ?? [];
  const capacity = numberOf(property === undefined ? capacityText : properties.get(property));
  const factor = unitBytes(attributes.get('capacityAllocationUnits') ?? 'byte') ?? 1;
  return capacity === undefined ? undefined : capacity * factor;
}

function osOf(system: XmlElement): OsHints {
  const os = section(system, 'OperatingSystemSection');
  return {
    vmware: os?.attributes.get('osType'),
    virtualBox: childText(os, 'OSType') ?? child(system, 'Machine')?.attributes.get('OSType'),
    cim: numberOf(os?.attributes.get('id')),
    description: childText(os, 'Description'),
  };
}

/**
 * Returns the ID of the default deployment configuration, or of the first configuration if there is no
 * default. A descriptor can offer several machine sizes, each with its own items.
 */
function defaultConfiguration(envelope: XmlElement): string | undefined {
  const all = children(child(envelope, 'DeploymentOptionSection'), 'Configuration');
  const chosen = all.find((option) => option.attributes.get('default') === 'true') ?? all[0];
  return chosen?.attributes.get('id');
}

function itemsOf(hardware: XmlElement, configuration: string | undefined): OvfItem[] {
  const items = hardware.children.filter((candidate) =>
    ['Item', 'StorageItem', 'EthernetPortItem'].includes(candidate.name),
  );
  const chosen = new Map<string, OvfItem>();
  for (const element of items) {
    const wanted = element.attributes.get('configuration');
    const bound = element.attributes.get('bound');
    // An item with `bound` is not a device. It sets a limit for another item with the same ID.
    if (bound === 'min' || bound === 'max') continue;
    if (wanted && !wanted.split(/\s+/).includes(configuration ?? '')) continue;
    const item = itemOf(element);
    chosen.set(item.id === '' ? `#${chosen.size}` : item.id, item);
  }
  return [...chosen.values()];
}

function itemOf(element: XmlElement): OvfItem {
  const text = (name: string) => childText(element, name);
  return {
    type: numberOf(text('ResourceType')) ?? 0,
    subType: text('ResourceSubType') ?? '',
    name: text('ElementName') ?? text('Caption') ?? text('Description') ?? text('Device') ?? '',
    id: text('InstanceID') ?? text('InstanceId') ?? '',
    parent: text('Parent'),
    addressOnParent: numberOf(text('AddressOnParent')),
    address: text('Address') ?? text('MACAddress'),
    quantity: numberOf(text('VirtualQuantity')),
    units: text('AllocationUnits') ?? text('VirtualQuantityUnits'),
    hostResource: text('HostResource'),
    connection: text('Connection'),
    coresPerSocket: numberOf(text('CoresPerSocket')),
    pciSlot: numberOf(
      children(element, 'Config')
        .find(({ attributes }) => attributes.get('key') === 'slotInfo.pciSlotNumber')
        ?.attributes.get('value'),
    ),
  };
}

function virtualBoxOf(system: XmlElement): VirtualBoxMachine | undefined {
  const machine = child(system, 'Machine');
  if (!machine) return undefined;
  const tpm = descendant(machine, 'TrustedPlatformModule')?.attributes.get('type') ?? 'None';
  const adapters = children(descendant(machine, 'Network'), 'Adapter');
  return {
    efi: /^efi/i.test(descendant(machine, 'Firmware')?.attributes.get('type') ?? ''),
    tpm: tpm.toLowerCase() !== 'none',
    macs: adapters
      .filter((adapter) => adapter.attributes.get('enabled') === 'true')
      .map((adapter) => adapter.attributes.get('MACAddress') ?? ''),
  };
}

function numberOf(text: string | undefined): number | undefined {
  const value = text !== undefined && /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  return Number.isSafeInteger(value) ? value : undefined;
}

/**
 * Returns the number of bytes in an allocation unit, such as `byte * 2^20` in newer descriptors or
 * `MegaBytes` in older ones.
 */
export function unitBytes(units: string): number | undefined {
  const plain = units.toLowerCase().replace(/\s+/g, '');
  const [, base, exponent] = /^bytes?(?:\*(\d+)\^(\d+))?$/.exec(plain) ?? [];
  if (base !== undefined) return Number(base) ** Math.min(Number(exponent), 60);
  if (/^bytes?$/.test(plain)) return 1;
  const prefix = /^([kmgt])(?:i?b|ilobytes?|egabytes?|igabytes?|erabytes?)$/.exec(plain)?.[1] ?? '-';
  const power = ['k', 'm', 'g', 't'].indexOf(prefix) + 1;
  return power === 0 ? undefined : 1024 ** power;
}
