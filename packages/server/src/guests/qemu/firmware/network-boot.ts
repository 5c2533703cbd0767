/** OVMF 2024.05 and later, as in Debian 13, offers network boot only if the VM has a source of random numbers. */
import { hasCreationDefault } from '@ryokan/api/methods/guests/creation-defaults.ts';
import { type QemuConfig, qemuDriveKeys } from '@ryokan/api/schema/qemu-config.ts';
import { cpuFields } from '@ryokan/api/schema/qemu-options.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import { bootIndexes } from '../command-line/boot-order.ts';
import type { QemuHost } from '../command-line/host-input.ts';
import { optionOf, readQemuConfig } from '../config.ts';
import { isCloudInit, newVolumeRequest, parseDrive } from '../drive-value.ts';
import { cpuFacts } from '../qemu-facts.ts';
import { hasLegacyFirmware } from './efi-disk.ts';

/** CPU types with the RDRAND instruction, which the firmware accepts too. The x86-64-vN types lack it. */
const hasRdrand = /^(?:host|max|EPYC|IvyBridge|Haswell|Broadwell|\w+lake|\w+Rapids|\w+Forest)/;

/** Returns the boot devices before the first network device, or undefined if the VM needs no random source. */
function devicesBeforeNetwork(config: QemuConfig): string[] | undefined {
  if (config.bios !== 'ovmf' || config.rng0 !== undefined) return undefined;
  if (hasRdrand.test(optionOf(config, 'cpu', cpuFields)?.cputype ?? '')) return undefined;
  const order = [...bootIndexes(config).keys()];
  const position = order.findIndex((key) => key.startsWith('net'));
  return position < 0 ? undefined : order.slice(0, position);
}

/** Returns true if a new VM will boot from the network, because only empty drives precede it, and has no random source. */
export function needsRandomSource(requested: ConfigProperties, boot: string): boolean {
  const earlier = devicesBeforeNetwork(readQemuConfig({ ...requested, boot }).config);
  return earlier?.every((key) => hasNothingToBoot(key, requested[key])) ?? false;
}

function hasNothingToBoot(key: string, text: string | undefined): boolean {
  // The boot order of a new VM may list a device that the VM does not have.
  if (text === undefined) return true;
  if (!qemuDriveKeys.some((driveKey) => driveKey === key)) return false;
  const drive = parseDrive(key, text);
  if (drive.file === 'none' || isCloudInit(drive)) return true;
  return newVolumeRequest(drive) !== undefined && drive['import-from'] === undefined;
}

/**
 * Returns true if the VM's CPU gets RDRAND as its random source. A migration and a saved state carry the CPU flags,
 * so they also work on a node that does not know this default. An implicit RNG device would be missing there.
 */
export const addsRdrand = (config: QemuConfig, { lacksRdrand }: Pick<QemuHost, 'lacksRdrand'>): boolean =>
  hasCreationDefault(config.meta, 'rdrand') && !lacksRdrand && devicesBeforeNetwork(config) !== undefined;

export function networkBootNotes(config: QemuConfig, vmid: number): Text[] {
  if (devicesBeforeNetwork(config) === undefined || hasLegacyFirmware() || addsRdrand(config, cpuFacts()))
    return [];
  return [
    msg(
      'qemu.networkBootNeedsRng',
    )`UEFI network boot needs a random source. If you use it, run 'qm set ${vmid} --rng0 source=/dev/urandom'`,
  ];
}
