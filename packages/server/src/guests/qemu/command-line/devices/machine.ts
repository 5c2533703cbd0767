/** -machine, firmware, clock, SMBIOS: the board that everything is plugged into. */

import { join } from 'node:path';
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { efidiskFields } from '@ryokan/api/schema/qemu-drive.ts';
import { smbiosFields } from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { optionOf } from '../../config.ts';
import { type Arguments, optionText } from '../arguments.ts';
import { cannot, type Guest, notProvided } from '../context.ts';
import { creationVersion, isNewer } from '../machine-pin.ts';
import { configuredMachine, isAtLeast, isUnversioned } from '../machine-version.ts';
import { fileNode, layeredImage } from './block.ts';
import { checkMachineVersion, chipsetOf, qemuType } from './chipset.ts';
import { hasScreen } from './display.ts';
import { hex } from './pci-addresses.ts';

/** Settings of -machine that other parts of the guest ask for. */
export interface MachineNeeds {
  /** Id of the object that is the guest's memory, when it is not plain memory. */
  readonly memoryBackend?: string;
}

export function addMachine(guest: Guest, needs: MachineNeeds, args: Arguments): void {
  const { config, host, accelerator } = guest;
  const type = qemuType(guest.machine);
  checkMachineVersion(type, host.qemuVersion);
  const { viommu } = configuredMachine(config);
  const uefi = config.bios === 'ovmf';
  const headless = !hasScreen(guest);
  args.add(
    '-machine',
    optionText('', {
      type,
      smm: systemManagementMode(guest, uefi, headless),
      pflash0: uefi ? 'pflash0' : undefined,
      pflash1: uefi ? 'drive-efidisk0' : undefined,
      'memory-backend': needs.memoryBackend,
      // Interrupt remapping by the virtual IOMMU needs the I/O APIC in QEMU.
      'kernel-irqchip': viommu === 'intel' && accelerator === 'kvm' ? 'split' : undefined,
      acpi: config.acpi === false ? false : undefined,
      hpet: hasTimer(guest) ? undefined : false,
      // The firmware talks to the serial port when there is no screen.
      graphics: headless ? false : undefined,
      'mem-merge': config['allow-ksm'] === false ? false : undefined,
    }),
    '-accel',
    accelerator === 'kvm' ? 'kvm' : 'tcg,thread=multi',
  );
  addSleepStates(guest, args);
  if (hidesBridgesFromAcpi(guest)) {
    args.add('-global', 'ICH9-LPC.acpi-pci-hotplug-with-bridge-support=off');
  }
  if (uefi) addOvmf(guest, args);
  else if (config.efidisk0 !== undefined)
    guest.note(
      msg('qemu.efiDiskUnused')`efidisk0 is not used: the firmware is SeaBIOS, not OVMF (option bios)`,
    );
}

/** SeaBIOS hangs in this mode when its screen is the serial port. */
function systemManagementMode(guest: Guest, uefi: boolean, headless: boolean): boolean | undefined {
  if (uefi) return ovmfFiles(guest.config).secure || undefined;
  return headless && guest.hardware === 2 ? false : undefined;
}

/** The HPET. Windows uses it where it finds one, which costs CPU time all day; Linux does as well. */
function hasTimer(guest: Guest): boolean {
  if (guest.hardware === 1) return !guest.windows;
  if (guest.windows) return guest.windowsVersion < 6;
  return guest.config.ostype !== 'l26' || !isAtLeast(guest.version, 10, 1);
}

/**
 * Suspend to memory and hibernation inside a guest confuse both sides more than they save; off unless asked for. Machine
 * versions before that insight keep them.
 */
function addSleepStates(guest: Guest, args: Arguments): void {
  if (guest.config.acpi === false) return;
  const machine = configuredMachine(guest.config);
  const usual = guest.hardware === 2 && !isAtLeast(guest.version, 9, 2, 1);
  const driver = guest.chipset === 'q35' ? 'ICH9-LPC' : 'PIIX4_PM';
  if (!(machine['enable-s3'] ?? usual)) args.add('-global', `${driver}.disable_s3=1`);
  if (!(machine['enable-s4'] ?? usual)) args.add('-global', `${driver}.disable_s4=1`);
}

/**
 * From version 6.1 on, q35 tells guests by ACPI of slots behind bridges, and Linux names network interfaces after them.
 * A guest that was made before keeps its names, though its machine has no version and grows with QEMU.
 */
function hidesBridgesFromAcpi({ hardware, chipset, config, host }: Guest): boolean {
  if (hardware === 1 || chipset !== 'q35' || config.ostype !== 'l26' || !isUnversioned(config)) return false;
  const made = creationVersion(config);
  const change = [6, 1] as const;
  return !isNewer(change, host.qemuVersion) && (made === undefined || isNewer(change, made));
}

export interface OvmfFiles {
  /** File names in the firmware folder. */
  readonly code: string;
  readonly varsTemplate: string;
  /** Exact size of the variables in bytes: the flash has this size whatever the volume has. */
  readonly varsSize: number;
  /** The firmware keeps its keys in system management mode, out of the guest's reach. */
  readonly secure: boolean;
}

/** Which files of the firmware fit the guest; also what a new efidisk0 must be filled with. */
export function ovmfFiles(config: QemuConfig): OvmfFiles {
  const efidisk = optionOf(config, 'efidisk0', efidiskFields);
  // Guests without efidisk0 get the current size; 2m is the older default of the key.
  const size = efidisk ? (efidisk.efitype ?? '2m') : '4m';
  const keys = efidisk?.['pre-enrolled-keys'] ?? false;
  const secure = keys && chipsetOf(config) === 'q35';
  const infix = size === '4m' ? '_4M' : '';
  return {
    code: `OVMF_CODE${infix}${secure ? '.secboot' : ''}.fd`,
    varsTemplate: `OVMF_VARS${infix}${keys ? '.ms' : ''}.fd`,
    varsSize: size === '4m' ? 540_672 : 131_072,
    secure,
  };
}

function addOvmf(guest: Guest, args: Arguments): void {
  const { config, host } = guest;
  const files = ovmfFiles(config);
  const code = { driver: 'file', filename: join(host.ovmfDir, files.code) };
  args.blockdev({ 'node-name': 'pflash0', driver: 'raw', 'read-only': true, file: code });
  if (files.secure) args.add('-global', 'driver=cfi.pflash01,property=secure,value=on');
  const keys = optionOf(config, 'efidisk0', efidiskFields)?.['pre-enrolled-keys'];
  if (keys && !files.secure) {
    guest.note(
      msg(
        'qemu.secureBootWeak',
      )`Secure Boot: a guest kernel can bypass it on this chipset; machine: q35 prevents this`,
    );
  }
  if (config.efidisk0 === undefined) {
    if (!host.temporaryEfiVars) throw notProvided('efidisk0', 'a temporary copy of the UEFI variables');
    guest.note(
      msg('qemu.noEfiDisk')`no efidisk0: UEFI variables, such as boot entries, are lost when the guest stops`,
    );
    const file = { driver: 'file', filename: host.temporaryEfiVars };
    args.blockdev({ 'node-name': 'drive-efidisk0', driver: 'raw', size: files.varsSize, file });
    return;
  }
  const volume = host.volumes.efidisk0;
  if (!volume) throw notProvided('efidisk0', 'its volume');
  if (volume.readOnly)
    throw cannot(
      'efidisk0',
      msg('qemu.readOnlyEfidisk')`the firmware has to write to it, but its volume is read-only`,
    );
  const names = { format: 'format-efidisk0', file: 'file-efidisk0' };
  const image =
    volume.format === 'raw'
      ? fileNode(volume, names.file, {})
      : layeredImage('efidisk0', volume, names, (layer, { format, file }) => ({
          driver: volume.format,
          'node-name': format,
          file: fileNode(layer, file, {}),
        }));
  // Storages round sizes up; the flash must have exactly the size that the firmware was built for.
  args.blockdev({ 'node-name': 'drive-efidisk0', driver: 'raw', size: files.varsSize, file: image });
}

/** The clock: UTC, except for Windows and where asked otherwise. */
export function addClock(guest: Guest, args: Arguments): void {
  const { config } = guest;
  const local = config.localtime ?? guest.windows;
  const start = config.startdate && config.startdate !== 'now' ? normalDate(config.startdate) : undefined;
  const driftfix = (config.tdf ?? (guest.windows && config.acpi !== false)) ? 'slew' : undefined;
  const base = start ?? (local ? 'localtime' : undefined);
  if (base || driftfix) args.add('-rtc', optionText('', { base, driftfix }));
  if (!hasTimer(guest) && guest.windows && guest.accelerator === 'kvm')
    args.add('-global', 'kvm-pit.lost_tick_policy=discard');
}

/** `2026-1-5` and `2026-1-5T7:0:0` with two digits everywhere, as QEMU wants them. */
function normalDate(text: string): string {
  return text.replace(/(?<=[-T:])\d(?!\d)/g, '0$&');
}

/** UUID and texts of the board. Without a UUID it is all zeroes, at every start. */
export function addSmbios(guest: Guest, args: Arguments): void {
  const { uuid, base64, ...texts } = optionOf(guest.config, 'smbios1', smbiosFields) ?? {};
  if (uuid !== undefined) args.add('-uuid', uuid);
  const decode = (text: string | undefined) =>
    text !== undefined && base64 ? Buffer.from(text, 'base64').toString('utf8') : text;
  const fields = Object.fromEntries(
    (['manufacturer', 'product', 'version', 'serial', 'sku', 'family'] as const).map((key) => [
      key,
      decode(texts[key]),
    ]),
  );
  if (Object.values(fields).some((text) => text !== undefined)) {
    args.add('-smbios', optionText('type=1', { uuid, ...fields }));
  }
}

/** Intel's virtual IOMMU must stand before the devices that it serves. */
export function addIntelIommu(guest: Guest, args: Arguments): void {
  const { viommu, 'aw-bits': bits } = configuredMachine(guest.config);
  if (viommu !== 'intel') return;
  if (guest.chipset !== 'q35')
    throw cannot('machine', msg('qemu.intelIommu')`viommu=intel requires machine: q35`);
  // Two or four levels of tables below 3: 39 and 48 are what the hardware that it models has.
  if (bits !== undefined && ![39, 48].includes(bits))
    throw cannot('machine', msg('qemu.iommuBits')`aw-bits must be 39 or 48 with viommu=intel`);
  args.device('intel-iommu', { intremap: true, 'caching-mode': true, 'aw-bits': bits });
}

/**
 * The VirtIO IOMMU gets the first slot of the root bus that no other device has, as under Proxmox VE, so it is described
 * last. It has to stand before the devices that it serves all the same: at `position` among the arguments.
 */
export function addVirtioIommu(guest: Guest, args: Arguments, position: number): void {
  const { viommu, 'aw-bits': bits } = configuredMachine(guest.config);
  if (viommu !== 'virtio') return;
  const known = guest.host.qemuVersion[0] >= 9;
  if (bits !== undefined && !known)
    guest.note(
      msg('qemu.awBitsIgnored')`machine: ignoring aw-bits, which requires QEMU 9.0 with viommu=virtio`,
    );
  const bus = guest.chipset === 'q35' ? 'pcie.0' : 'pci.0';
  const first = guest.hardware === 1 && guest.chipset === 'q35' ? 3 : freeSlot(args.list, bus);
  const device = { id: 'viommu', bus, addr: hex(first), 'aw-bits': known ? bits : undefined };
  args.list.splice(position, 0, '-device', optionText('virtio-iommu-pci', device));
}

/** The first slot of a root bus that no device of the command line names. The first two of i440fx belong to the board. */
function freeSlot(list: readonly string[], bus: string): number {
  const taken = new Set(
    list.flatMap((text) => {
      const slot = text.includes(`,bus=${bus},`) ? /,addr=(0x[0-9a-f]+)/.exec(text)?.[1] : undefined;
      return slot === undefined ? [] : [Number(slot)];
    }),
  );
  let slot = bus === 'pci.0' ? 2 : 1;
  while (taken.has(slot)) slot++;
  return slot;
}
