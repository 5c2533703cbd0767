/**
 * Builds the arguments for standalone devices: audio, RNG, watchdog, TPM, VM generation ID, virtiofs shares
 * and PCI passthrough.
 */

import { qemuHostpciKeys, qemuVirtiofsKeys } from '@ryokan/api/schema/qemu-config.ts';
import {
  audioFields,
  hostpciFields,
  type QemuHostpci,
  rngFields,
  vgaFields,
  virtiofsFields,
  watchdogFields,
} from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { optionOf } from '../../config.ts';
import type { Arguments, OptionValue } from '../arguments.ts';
import { type CommandLineContext, invalidConfigError, notProvided } from '../context.ts';
import { allocatePcieAddress } from './buses.ts';
import { type PciDeviceAddress, pciAddressOf } from './pci-addresses.ts';
import { hasSpice } from './spice.ts';

export function addAudio(guest: CommandLineContext, args: Arguments): void {
  const audio = optionOf(guest.config, 'audio0', audioFields);
  if (!audio) return;
  const toViewer = (audio.driver ?? 'spice') === 'spice';
  const spice = hasSpice(guest.config);
  if (toViewer && !spice) {
    guest.note(
      msg`[qemu.audioNeedsSpice] audio0: no sound, because driver=spice requires vga: qxl or virtio`,
    );
  }
  args.add('-audiodev', `${toViewer && spice ? 'spice' : 'none'},id=audio0`);
  const place = pciAddressOf(guest, 'audio0');
  if (audio.device === 'AC97') {
    args.device('AC97', { id: 'audio0', ...place, audiodev: 'audio0' });
    return;
  }
  args.device(audio.device, { id: 'audio0', ...place });
  for (const [cad, codec] of ['hda-micro', 'hda-duplex'].entries()) {
    args.device(codec, { id: `audio0-codec${cad}`, bus: 'audio0.0', cad, audiodev: 'audio0' });
  }
}

export function addRng(guest: CommandLineContext, args: Arguments): void {
  const rng = optionOf(guest.config, 'rng0', rngFields);
  if (!rng) return;
  args.object('rng-random', 'rng0', { filename: rng.source });
  const limit = rng.max_bytes ?? 1024;
  args.device('virtio-rng-pci', {
    id: 'rng0',
    rng: 'rng0',
    'max-bytes': limit > 0 ? limit : undefined,
    period: limit > 0 ? (rng.period ?? 1000) : undefined,
    ...pciAddressOf(guest, 'rng0'),
  });
}

export function addWatchdog(guest: CommandLineContext, args: Arguments): void {
  const watchdog = optionOf(guest.config, 'watchdog', watchdogFields);
  if (!watchdog) return;
  const model = watchdog.model ?? 'i6300esb';
  args.device(model, { id: 'watchdog0', ...(model === 'ib700' ? {} : pciAddressOf(guest, 'watchdog0')) });
  if (watchdog.action) args.add('-action', `watchdog=${watchdog.action}`);
}

export function addTpm(guest: CommandLineContext, args: Arguments): void {
  if (guest.config.tpmstate0 === undefined) return;
  const path = guest.host.tpmSocket;
  if (!path) throw notProvided('tpmstate0', 'the socket of swtpm');
  args.chardev('socket', { id: 'tpm0', path });
  args.add('-tpmdev', 'emulator,id=tpm0,chardev=tpm0');
  args.device('tpm-tis', { id: 'tpm0-device', tpmdev: 'tpm0' });
}

/**
 * Adds the VM generation ID device. The value `1` means autogenerate and is normally replaced with a UUID
 * when the VM is created. If it remains in a hand-written config, the VM gets a new ID on every start.
 */
export function addGenerationId(guest: CommandLineContext, args: Arguments): void {
  const id = guest.config.vmgenid;
  if (id === undefined || id === '0') return;
  args.device('vmgenid', { id: 'vmgenid', guid: id === '1' ? 'auto' : id });
}

export function addVirtiofs(guest: CommandLineContext, args: Arguments): void {
  for (const key of qemuVirtiofsKeys) {
    const folder = optionOf(guest.config, key, virtiofsFields);
    if (!folder) continue;
    const path = guest.host.virtiofsSockets?.[key];
    if (!path) throw notProvided(key, 'the socket of virtiofsd');
    args.chardev('socket', { id: key, path });
    args.device('vhost-user-fs-pci', {
      id: key,
      'queue-size': 1024,
      chardev: key,
      tag: folder.dirid,
      ...pciAddressOf(guest, key),
    });
  }
}

export function addHostpci(guest: CommandLineContext, args: Arguments): void {
  for (const [index, key] of qemuHostpciKeys.entries()) {
    const device = optionOf(guest.config, key, hostpciFields);
    if (!device) continue;
    if (device.pcie && guest.chipset !== 'q35')
      throw invalidConfigError(key, msg`[qemu.pcieChipset] pcie=1 requires machine: q35`);
    const resolved = guest.host.pciDevices?.[key];
    if (!resolved) throw notProvided(key, 'the PCI device');
    if (device['legacy-igd']) assertLegacyIgdPossible(guest, key, device, resolved.functions);
    const place: PciDeviceAddress = device.pcie
      ? allocatePcieAddress(guest, index, args)
      : pciAddressOf(guest, device['legacy-igd'] ? 'vga' : key);
    const common = {
      ...pciIdOverrides(device),
      rombar: device.rombar === false ? 0 : undefined,
      romfile: romFile(key, device.romfile),
    };
    if (resolved.mdevPath) {
      args.device('vfio-pci', { sysfsdev: resolved.mdevPath, id: key, ...place, ...common });
      continue;
    }
    const multifunctionDevice = resolved.functions.length > 1;
    for (const [number, host] of resolved.functions.entries()) {
      args.device('vfio-pci', {
        host,
        id: multifunctionDevice ? `${key}.${number}` : key,
        bus: place.bus,
        addr: multifunctionDevice ? `${place.addr}.0x${number}` : place.addr,
        multifunction: multifunctionDevice && number === 0 ? true : undefined,
        // These options apply only to the first PCI function, which is the GPU itself. The other functions
        // are companions such as its audio device.
        ...(number === 0
          ? {
              ...common,
              'x-vga': device['x-vga'] && needsLegacyVga(guest) ? true : undefined,
              bootindex: guest.boot.get(key),
            }
          : {}),
      });
    }
  }
}

/**
 * QEMU enables the legacy mode by itself if the device is at 00:02.0 of an i440fx machine and has a ROM. See
 * docs/igd-assign.txt in QEMU.
 */
function assertLegacyIgdPossible(
  { chipset, config }: CommandLineContext,
  key: string,
  device: QemuHostpci,
  functions: readonly string[],
): void {
  const hasDisplay = optionOf(config, 'vga', vgaFields)?.type !== 'none';
  if (chipset === 'q35' || hasDisplay || device.rombar === false || device['x-vga'] || device.mdev)
    throw invalidConfigError(
      key,
      msg`[qemu.legacyIgdNeeds] legacy-igd=1 requires machine: pc and vga: none, and cannot be combined with rombar=0, x-vga or mdev`,
    );
  if (functions.join() !== '0000:00:02.0')
    throw invalidConfigError(
      key,
      msg`[qemu.legacyIgdAddress] legacy-igd=1 works only for the Intel graphics at 00:02.0`,
    );
}

/** Directory in which Proxmox VE looks for the ROM files named in a config. */
const romDirectory = '/usr/share/kvm';

/**
 * Returns the path of a ROM file, which must be in `romDirectory`. A guest can read the contents of its
 * ROM file, so an arbitrary path could expose other files that QEMU can read.
 */
function romFile(key: string, name: string | undefined): string | undefined {
  if (name?.includes('/'))
    throw invalidConfigError(
      key,
      msg`[qemu.romPath] romfile is the name of a file in ${romDirectory}, without a path`,
    );
  return name && `${romDirectory}/${name}`;
}

/**
 * Returns true if a passthrough GPU needs legacy VGA support. UEFI detects the GPU without the legacy VGA
 * registers.
 */
const needsLegacyVga = ({ hardware, config }: CommandLineContext): boolean =>
  hardware === 1 || config.bios !== 'ovmf';

/** Returns true if the VM has a passthrough GPU as its primary display. */
export const hasPassthroughGpu = ({ config }: Pick<CommandLineContext, 'config'>): boolean =>
  qemuHostpciKeys.some((key) => optionOf(config, key, hostpciFields)?.['x-vga']);

/** Returns the PCI IDs that the guest sees instead of the real ones. */
function pciIdOverrides(device: QemuHostpci): Record<string, OptionValue> {
  return {
    'x-pci-vendor-id': device['vendor-id'],
    'x-pci-device-id': device['device-id'],
    'x-pci-sub-vendor-id': device['sub-vendor-id'],
    'x-pci-sub-device-id': device['sub-device-id'],
  };
}
