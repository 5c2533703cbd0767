/**
 * Computes the command line of a VM's next start for troubleshooting, without creating anything on the node.
 * Some problems, such as a missing passthrough device, are detected only by a real start. They are not
 * reported here, and the command line shows the configured value instead.
 */
import { existsSync } from 'node:fs';
import {
  type QemuConfig,
  qemuHostpciKeys,
  qemuNetKeys,
  qemuUsbKeys,
  qemuVirtiofsKeys,
  qemuVolumeKeys,
} from '@ryokan/api/schema/qemu-config.ts';
import { qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import { hostpciFields, type QemuHostpci, usbFields } from '@ryokan/api/schema/qemu-options.ts';
import { fullAddress, pciFunctions } from '../../../host/hardware/pci.ts';
import { mediatedUuid } from '../../../host/hardware/pci-binding.ts';
import { deviceMtu } from '../../../network/bridge.ts';
import { canUseVhost } from '../../../network/vhost.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { pciEntries, requireMapping } from '../../core/mappings.ts';
import { sectionOf } from '../../core/snapshots/section.ts';
import { qemuCommandLine } from '../command-line/command-line.ts';
import { vmMemoryMib } from '../command-line/context.ts';
import { customCpuOf } from '../command-line/cpu-models.ts';
import { withHardware } from '../command-line/hardware-version.ts';
import { describeHostDrive } from '../command-line/host-drive.ts';
import type { QemuHost, ResolvedPci, ResolvedTap, ResolvedVolume } from '../command-line/host-input.ts';
import { optionOf, requireQemuConfig } from '../config.ts';
import { type DriveValue, parseDrive, refersToVolume } from '../drive-value.ts';
import { guestAccount } from '../guest-account.ts';
import { qemuProgram } from '../qemu-facts.ts';
import { mappedUsb } from '../resources/host-devices.ts';
import { hugepagesFolder } from '../resources/hugepages.ts';
import { tapNameOf } from '../resources/net-device-tap.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { savedHardware } from '../saved-state/load.ts';
import { nodeFacts, resolveVolume } from './start-host.ts';

/**
 * Returns the program and its arguments. Omits `-S`, which a real start uses to finish its setup before the
 * guest runs. If `snapshot` is given, uses that snapshot's config.
 */
export async function startCommand(
  services: GuestServices,
  vmid: number,
  snapshot?: string,
): Promise<string[]> {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const properties = snapshot === undefined ? file.properties : sectionOf(file, snapshot);
  const config = requireQemuConfig(withHardware(properties), vmid);
  const host = { ...(await plannedHost(services, vmid, config, true)), ...savedHardware(properties) };
  return [qemuProgram, ...qemuCommandLine(config, host)];
}

/** Throws if the options do not fit together. Storages are not accessed, so the volumes need not exist. */
export async function assertCommandLineValid(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
): Promise<void> {
  const config = requireQemuConfig(withHardware(properties), vmid);
  qemuCommandLine(config, await plannedHost(services, vmid, config, false));
}

async function plannedHost(
  services: GuestServices,
  vmid: number,
  config: QemuConfig,
  readsStorages: boolean,
): Promise<QemuHost> {
  const paths = qemuRunPaths(services.paths, vmid);
  const facts = (await nodeFacts({ services })) as QemuHost;
  return {
    ...facts,
    ...customCpuOf({ services, config }),
    vmid,
    // A VM with more memory than the node cannot start, but its command line should still be shown.
    memoryTotal: Math.max(facts.memoryTotal, vmMemoryMib(config) * 1024 ** 2),
    temporaryEfiVars: paths.efiVars,
    tpmSocket: paths.tpm,
    hugepagePaths: { 2: hugepagesFolder(2), 1024: hugepagesFolder(1024) },
    virtiofsSockets: Object.fromEntries(qemuVirtiofsKeys.map((key) => [key, paths.virtiofs(key)])),
    volumes: await volumes(readsStorages ? services : undefined, config),
    taps: taps(vmid, config),
    pciDevices: pciDevices(services, vmid, config),
    usbMappings: usbMappings(services, config),
  };
}

async function volumes(
  services: GuestServices | undefined,
  config: QemuConfig,
): Promise<QemuHost['volumes']> {
  const found: Record<string, ResolvedVolume> = {};
  for (const key of qemuVolumeKeys) {
    const volume = config[key] === undefined ? undefined : await volumeOf(services, key, config[key]);
    if (volume) found[key] = volume;
  }
  return found;
}

async function volumeOf(
  services: GuestServices | undefined,
  key: string,
  text: string,
): Promise<ResolvedVolume | undefined> {
  const drive = parseDrive(key, text);
  try {
    if (!refersToVolume(drive)) return describeHostDrive(drive);
    return services ? await resolveVolume(services, key, text, 'planned') : placeholderOf(drive);
  } catch {
    return placeholderOf(drive);
  }
}

/** The volume may not exist yet, so its name takes the place of its path. */
function placeholderOf({ file }: DriveValue): ResolvedVolume {
  const extension = /\.(qcow2|vmdk|luks)$/.exec(file)?.[1];
  const format = (['qcow2', 'vmdk', 'luks'] as const).find((candidate) => candidate === extension) ?? 'raw';
  return { source: { driver: file.startsWith('/dev/') ? 'host_device' : 'file', filename: file }, format };
}

function taps(vmid: number, config: QemuConfig): QemuHost['taps'] {
  const vhost = canUseVhost(guestAccount());
  const netDevices = qemuNetKeys.flatMap((key): [string, ResolvedTap][] => {
    const bridge = optionOf(config, key, qemuNetFields)?.bridge;
    if (bridge === undefined) return [];
    const mtu = existsSync(`/sys/class/net/${bridge}/mtu`) ? { bridgeMtu: deviceMtu(bridge) } : {};
    return [[key, { ifname: tapNameOf(vmid, key), vhost, ...mtu }]];
  });
  return Object.fromEntries(netDevices);
}

function pciDevices(services: GuestServices, vmid: number, config: QemuConfig): Record<string, ResolvedPci> {
  const devices = qemuHostpciKeys.flatMap((key, index): [string, ResolvedPci][] => {
    const device = optionOf(config, key, hostpciFields);
    if (!device) return [];
    if (device.mdev === undefined) return [[key, { functions: functionsOf(services, device) }]];
    return [[key, { functions: [], mdevPath: `/sys/bus/mdev/devices/${mediatedUuid(vmid, index)}` }]];
  });
  return Object.fromEntries(devices);
}

function functionsOf({ store, settings }: GuestServices, { host, mapping }: QemuHostpci): string[] {
  const [entry] =
    mapping === undefined ? [] : pciEntries(requireMapping(store, 'pci', mapping), settings.node);
  const addresses = (entry?.path ?? host ?? '').split(';').filter(Boolean);
  return addresses.flatMap((address) => {
    const functions = pciFunctions(address);
    return functions.length > 0 ? functions : [fullAddress(address)];
  });
}

function usbMappings(services: GuestServices, config: QemuConfig): Record<string, string> {
  const mapped = qemuUsbKeys.flatMap((key): [string, string][] => {
    const mapping = optionOf(config, key, usbFields)?.mapping;
    return mapping === undefined ? [] : [[key, mappedUsb(services, key, mapping)]];
  });
  return Object.fromEntries(mapped);
}
