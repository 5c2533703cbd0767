/** Converts a VMX file to a VM config. Everything but the drives follows the rules for OVF descriptors. */
import type { Dictionary } from '../../storage/sources/vmware/dictionary.ts';
import { itemType, type OvfItem } from '../ovf.ts';
import { recognizeMachine } from '../recognize.ts';
import type { RecognizedMachine } from '../recognized.ts';
import { Warnings } from '../warnings.ts';
import { drivesOf, isTrue, type PlacedDrive, placeVmxDrives, presentDevices } from './vmx-drives.ts';
import { identityOf } from './vmx-identity.ts';

/** `disks` holds only the EFI and TPM state. */
export interface VmxMachine extends RecognizedMachine {
  readonly drives: readonly PlacedDrive[];
}

/** `portGroups` has the names of distributed port groups by their key, which is all that a VMX file contains. */
export function recognizeVmx(
  vmx: Dictionary,
  portGroups: ReadonlyMap<string, string> = new Map(),
): VmxMachine {
  const efi = /^efi/i.test(vmx.get('firmware') ?? '');
  const name = vmx.get('displayname');
  const machine = recognizeMachine({
    name: name?.slice(0, 256),
    os: { vmware: vmx.get('guestos')?.slice(0, 256), reported: reportedSystem(vmx) },
    items: itemsOf(vmx, portGroups),
    settings: new Map([
      ['firmware', efi ? 'efi' : 'bios'],
      ['uefi.secureboot.enabled', String(efi && isTrue(vmx.get('uefi.secureboot.enabled')))],
    ]),
    disks: new Map(),
    files: new Map(),
    systems: 1,
  });
  const warnings = new Warnings();
  warnings.all.push(...machine.warnings.filter(({ type }) => type !== 'no-disks'));
  for (const [key, value] of vmx)
    if (value && /^usb.*\.autoconnect\.device\d$/.test(key))
      warnings.add('device-not-imported', 'USB', value);
  const { drives, config } = attachDrives(vmx, efi, String(machine.config.ostype), warnings);
  // A VM name is a host name, which cannot be Japanese. The display name is limited in length, so the notes get it too.
  const displayName = name
    ?.slice(0, 64)
    .replace(/[\p{C}\p{Z}]/gu, ' ')
    .trim();
  const description = [name === machine.config.name ? '' : name, vmx.get('annotation')]
    .filter(Boolean)
    .join('\n\n')
    .replace(/(?![\n\t])\p{Cc}/gu, '')
    .slice(0, 8192);
  return {
    ...machine,
    config: {
      ...machine.config,
      ...config,
      ...(displayName && name !== machine.config.name ? { 'display-name': displayName } : {}),
      ...(description ? { description } : {}),
      ...identityOf(vmx, efi, String(machine.config.ostype)),
    },
    drives,
    warnings: warnings.all,
  };
}

/** VMware Tools stores the guest's own description, under a key that depends on the version of the host. */
function reportedSystem(vmx: Dictionary): string | undefined {
  const data = vmx.get('guestinfo.detailed.data') ?? vmx.get('guestos.detailed.data') ?? '';
  return /\bprettyName='([^']{1,256})'/.exec(data)?.[1];
}

function attachDrives(vmx: Dictionary, efi: boolean, ostype: string, warnings: Warnings) {
  const found = drivesOf(vmx);
  const { placed, scsihw } = placeVmxDrives(found, { efi, ostype });
  const config: Record<string, string> = { scsihw };
  for (const { kind, device, fileName } of found)
    if (kind === 'passthrough') warnings.add('device-not-imported', device, fileName);
  for (const { kind, key, device, model, fileName } of placed) {
    if (key === undefined) warnings.add('device-not-imported', device, fileName);
    else if (kind === 'cdrom') {
      config[key] = 'none,media=cdrom';
      if (/\.iso$/i.test(fileName)) warnings.add('cdrom-image-ignored', key, fileName);
    } else {
      const controller = key.startsWith('scsi') ? scsihw : key.replace(/\d{1,4}$/, '');
      if (controller !== model) warnings.add('device-replaced', key, `${model} → ${controller}`);
    }
  }
  const drives = placed.filter(({ kind }) => kind === 'disk');
  if (drives.length === 0) warnings.add('no-disks');
  // The firmware sees only the disks in the boot order, and the boot loader may need any of them.
  const order = placed.flatMap(({ key }) => key ?? []);
  if (order.length > 0) config.boot = `order=${order.join(';')}`;
  return { drives, config };
}

export const ethernetDevices = (vmx: Dictionary): string[] => presentDevices(vmx, /^ethernet\d{1,2}$/);

function itemsOf(vmx: Dictionary, portGroups: ReadonlyMap<string, string>): OvfItem[] {
  const item = (type: number, name: string, subType = ''): OvfItem => ({ type, name, id: name, subType });
  const count = (key: string) =>
    vmx.has(key) ? Number(/^\d{1,9}$/.exec(vmx.get(key) ?? '')?.[0] ?? 0) : undefined;
  const nic = (device: string): OvfItem => {
    const setting = (key: string) => vmx.get(`${device}.${key}`) || undefined;
    const [fixed, generated, group] = [
      setting('address'),
      setting('generatedaddress'),
      setting('dvs.portgroupid'),
    ];
    return {
      ...item(itemType.ethernet, device, (setting('virtualdev') ?? 'vlance').replace(/^vlance$/i, 'pcnet')),
      // A device keeps the address of its former type.
      address: /^(?:generated|vpx)$/i.test(setting('addresstype') ?? '')
        ? (generated ?? fixed)
        : (fixed ?? generated),
      pciSlot: count(`${device}.pcislotnumber`),
      connection:
        portGroups.get(group ?? '') ??
        group ??
        setting('networkname') ??
        setting('opaquenetwork.id') ??
        setting('vnet') ??
        setting('connectiontype') ??
        'bridged',
    };
  };
  return [
    {
      ...item(itemType.processor, 'cpu'),
      quantity: count('numvcpus'),
      coresPerSocket: count('cpuid.corespersocket'),
    },
    { ...item(itemType.memory, 'memory'), quantity: count('memsize') },
    ...ethernetDevices(vmx).map(nic),
    ...presentDevices(vmx, /^serial\d{1,2}$/).map((device) => item(itemType.serialPort, device)),
    ...presentDevices(vmx, /^sound$/).map((device) =>
      item(itemType.sound, device, vmx.get('sound.virtualdev')),
    ),
    ...presentDevices(vmx, /^(?:vtpm|(?:floppy|parallel|pcipassthru|sharedfolder|nvdimm\d:)\d{1,3})$/).map(
      (device) => item(itemType.other, device, device.replace(/[\d:]{1,9}$/, '')),
    ),
  ];
}
