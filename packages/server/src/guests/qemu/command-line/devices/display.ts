/** Screen: graphics cards, VNC server, keyboard layout, pointer. */

import { type QemuVga, vgaFields } from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { optionOf } from '../../config.ts';
import { type Arguments, type OptionValue, optionText } from '../arguments.ts';
import { cannot, type Guest } from '../context.ts';
import { hasGraphicsCard } from './extras.ts';
import { pciPlace } from './pci-addresses.ts';
import { addSpice } from './spice.ts';

/** Video memory in MiB where the configuration says nothing: enough for 2560x1600. */
const defaultMemory = 16;

const vgaOf = (guest: Guest): QemuVga => optionOf(guest.config, 'vga', vgaFields) ?? {};

/** The graphics card: a word of the key `vga`. */
function screenType(guest: Guest): NonNullable<QemuVga['type']> {
  const { type } = vgaOf(guest);
  if (type !== undefined || guest.hardware === 1) return type ?? 'std';
  // A passed-through graphics card is the guest's only one.
  if (guest.config.vga === undefined && hasGraphicsCard(guest)) return 'none';
  return guest.windowsVersion === 5 ? 'cirrus' : 'std';
}

/** Whether the guest has a screen; without one its firmware talks to the serial port. */
export const hasScreen = (guest: Guest): boolean => !/^(?:serial\d|none)$/.test(screenType(guest));

export function addDisplay(guest: Guest, args: Arguments): void {
  const { config, paths } = guest;
  const vga = vgaOf(guest);
  const type = screenType(guest);
  if (/^serial\d$/.test(type)) {
    const port = type as 'serial0' | 'serial1' | 'serial2' | 'serial3';
    if (config[port] === undefined)
      throw cannot('vga', msg('qemu.noSerialPort')`'${type}' needs that port: set '${type}: socket'`);
  }
  if (!hasScreen(guest)) {
    args.add('-display', 'none');
    return;
  }
  args.add('-display', type === 'virtio-gl' ? 'egl-headless,gl=core' : 'none');
  for (const [number, { driver, ...properties }] of cards(guest, type, vga.memory).entries()) {
    const id = number === 0 ? 'vga' : `vga${number}`;
    args.device(driver, { id, ...properties, ...pciPlace(guest, id) });
  }
  // The password is set by QMP for one console at a time; until then nobody gets in.
  args.add('-vnc', optionText(`unix:${paths.vnc.replaceAll(',', ',,')}`, { password: true }));
  const keyboard = config.keyboard ?? guest.host.keyboard;
  if (keyboard) args.add('-k', keyboard);
  addSpice(guest, args);
}

interface Card {
  readonly driver: string;
  readonly [property: string]: OptionValue;
}

/** The primary card; Windows wants one more for each further screen of qxl2 … qxl4, others take them all from the first. */
function cards(guest: Guest, type: string, memory: number | undefined): Card[] {
  const screens = Number(/^qxl(\d)$/.exec(type)?.[1] ?? 1);
  if (guest.hardware === 2 && type.startsWith('qxl')) return qxlCards(guest, screens, memory);
  if (screens === 1) return [{ ...card(type, memory), ...monitorData(guest, type) }];
  if (!guest.windows) {
    const all = memory ?? defaultMemory * screens;
    return [{ ...card('qxl', all), vram_size_mb: 2 * all, max_outputs: screens }];
  }
  const first = card('qxl', memory);
  return [first, ...Array.from({ length: screens - 1 }, () => ({ ...first, driver: 'qxl' }))];
}

/** The cards for SPICE as Proxmox VE has them. `memory`: MiB for the picture of one screen. */
function qxlCards(guest: Guest, screens: number, memory: number | undefined): Card[] {
  const sizes =
    memory === undefined ? {} : { vgamem_mb: memory, ram_size_mb: 4 * memory, vram_size_mb: 2 * memory };
  const bytes = (ram: number) =>
    memory === undefined ? { ram_size: ram * mib, vram_size: (ram / 2) * mib } : sizes;
  if (guest.windows) {
    const others = Array.from({ length: screens - 1 }, () => ({ driver: 'qxl', ...bytes(64) }));
    return [{ driver: 'qxl-vga', ...sizes }, ...others];
  }
  const outputs = guest.config.ostype === 'solaris' ? {} : { max_outputs: 4 };
  return [{ driver: 'qxl-vga', ...(screens > 1 ? bytes(128) : sizes), ...outputs }];
}

const mib = 1024 * 1024;

/** Windows with SeaBIOS does not offer other resolutions when the card describes a monitor. */
function monitorData(guest: Guest, type: string): { readonly edid?: false } {
  const { config, hardware, windows } = guest;
  return hardware === 2 && windows && type === 'std' && config.bios !== 'ovmf' ? { edid: false } : {};
}

function card(type: string, memory: number | undefined): Card {
  switch (type) {
    case 'virtio':
      return { driver: 'virtio-vga', max_hostmem: memory === undefined ? undefined : memory * 1024 * 1024 };
    case 'virtio-gl':
      return {
        driver: 'virtio-vga-gl',
        max_hostmem: memory === undefined ? undefined : memory * 1024 * 1024,
      };
    case 'qxl':
      // Its video memory has three parts; the first is the screen, the others what drivers draw with.
      return {
        driver: 'qxl-vga',
        vgamem_mb: memory ?? defaultMemory,
        ram_size_mb: 4 * (memory ?? defaultMemory),
      };
    case 'vmware':
      return { driver: 'vmware-svga', vgamem_mb: memory ?? defaultMemory };
    case 'cirrus':
      return { driver: 'cirrus-vga', vgamem_mb: memory };
    default:
      return { driver: 'VGA', vgamem_mb: memory ?? defaultMemory };
  }
}

/** A tablet reports where the pointer is; without a screen there is no pointer. */
export function hasTablet(guest: Guest): boolean {
  const { tablet } = guest.config;
  if (tablet !== undefined || guest.hardware === 1) return tablet ?? hasScreen(guest);
  // SPICE tells the guest itself.
  return !/^(?:serial|qxl)\d?$/.test(vgaOf(guest).type ?? 'std');
}
