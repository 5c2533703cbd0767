/** Creates a VM by applying defaults, allocating volumes and storing the config. */

import { randomUUID } from 'node:crypto';
import { formatPropertyString, parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import {
  qemuDriveKeys,
  qemuNetKeys,
  qemuUnusedKeys,
  qemuVolumeKeys,
} from '@ryokan/api/schema/qemu-config.ts';
import { qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { ConfigChange, ConfigProperties } from '../../core/config/config-file.ts';
import { newConfigFile } from '../../core/config/config-file.ts';
import { generateUniqueMac } from '../../core/config/mac-address.ts';
import { assertOwnDisk } from '../../core/copy/template.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { readGuest, writeGuest } from '../../core/guest-store.ts';
import { approveScript } from '../../core/hookscript.ts';
import { recordCreationDefault, withNewIdentity } from '../../core/identity.ts';
import { newestHardware } from '../command-line/hardware-version.ts';
import { pinMachine } from '../command-line/machine-pin.ts';
import { volumeOf } from '../config-change.ts';
import { assertDistinctVolumes, planVolumes, prepareDrive } from '../disks.ts';
import { isCdrom, newVolumeRequest, parseDrive } from '../drive-value.ts';
import { assertSecureBootPossible } from '../firmware/secure-boot.ts';
import { hashGuestPassword } from '../guest-password.ts';
import type { QemuVersion } from '../qemu-facts.ts';

/**
 * Creates the VM under an already reserved VMID. Registers an undo step for everything it creates. `beforeCommit` runs
 * when the volumes exist and the VM cannot be started yet.
 */
export async function createVm(
  services: GuestServices,
  vmid: number,
  change: ConfigChange,
  qemuVersion: QemuVersion,
  context: ChangeContext,
  beforeCommit?: (config: ConfigProperties) => Promise<void>,
): Promise<void> {
  const given = pinMachine(change.set, {}, qemuVersion);
  const values: Record<string, string> = { ...defaults(given, qemuVersion), ...given };
  for (const key of Object.keys(values)) {
    if ((qemuNetKeys as readonly string[]).includes(key))
      values[key] = withMac(values[key] ?? '', services.store);
  }
  assertDistinctVolumes(values);
  assertTemplateOwnsDisks(vmid, {}, values);
  assertSecureBootPossible({}, values);
  if (values.hookscript !== undefined) await approveScript(services, values.hookscript);
  await hashGuestPassword(values);
  for (const key of volumeKeysOf(values)) {
    values[key] = await prepareDrive(services, vmid, key, values[key] ?? '', context);
    context.signal.throwIfAborted();
  }
  values.boot ??= defaultBoot(values);
  await beforeCommit?.(values);
  if (values.bios === 'ovmf') recordCreationDefault(values, 'rdrand');
  const claimed = readGuest(services.store, 'qemu', services.settings.node, vmid);
  await writeGuest(services.store, claimed, newConfigFile(withNewIdentity(values)), 'create');
}

/** Dry-run counterpart of `createVm`. Reports the planned writes and actions, omitting generated values. */
export async function planVmCreation(
  services: GuestServices,
  vmid: number,
  change: ConfigChange,
): Promise<void> {
  assertDistinctVolumes(change.set);
  assertTemplateOwnsDisks(vmid, {}, change.set);
  assertSecureBootPossible({}, change.set);
  planVolumes(change.set);
  const claimed = readGuest(services.store, 'qemu', services.settings.node, vmid);
  await writeGuest(services.store, claimed, newConfigFile(change.set), 'create');
}

/** Throws if a config change would make a disk of another VMID part of a template. */
export function assertTemplateOwnsDisks(
  vmid: number,
  before: ConfigProperties,
  after: ConfigProperties,
): void {
  if (after.template !== '1') return;
  for (const key of qemuVolumeKeys) {
    const [present, volid] = [before[key], after[key]].map((text) => text && volumeOf(key, text));
    if (volid && (before.template !== '1' || volid !== present)) assertOwnDisk(vmid, { key, volid });
  }
}

/** Returns the keys for which the values request a new disk. */
export const newDiskKeys = (values: ConfigProperties): string[] =>
  qemuVolumeKeys.filter((key) => values[key] !== undefined && newVolumeRequest(parseDrive(key, values[key])));

const volumeKeysOf = (values: ConfigProperties): string[] =>
  [...qemuVolumeKeys, ...qemuUnusedKeys].filter((key) => values[key] !== undefined);

function defaults(given: ConfigProperties, qemuVersion: QemuVersion): ConfigProperties {
  const values: Record<string, string> = {
    ...newestHardware,
    meta: `creation-qemu=${qemuVersion.text},ctime=${Math.floor(Date.now() / 1000)}`,
  };
  if (given.smbios1 === undefined) values.smbios1 = `uuid=${randomUUID()}`;
  if (given.vmgenid === undefined || given.vmgenid === '1') values.vmgenid = randomUUID();
  return values;
}

/**
 * Returns the network device value with a MAC address. A new address is generated only if the caller did not
 * specify one.
 */
export function withMac(text: string, store: ConfigStore): string {
  const netDevice = parsePropertyString(qemuNetFields, text);
  return formatNet({ ...netDevice, macaddr: netDevice.macaddr ?? generateUniqueMac(store) });
}

/** Returns the network device value with a new MAC address, for use in another VM. */
export function withNewMac(text: string, store: ConfigStore): string {
  return formatNet({ ...parsePropertyString(qemuNetFields, text), macaddr: generateUniqueMac(store) });
}

/** Formats a network device as `virtio=MAC,bridge=…`, the form that all clients understand. */
function formatNet(netDevice: ReturnType<typeof parsePropertyString<typeof qemuNetFields>>): string {
  const { model, macaddr, ...rest } = netDevice;
  const options = formatPropertyString(qemuNetFields, rest as never);
  return options ? `${model}=${macaddr},${options}` : `${model}=${macaddr}`;
}

/**
 * Returns the default boot order, which is the first disk, then the first CD-ROM drive, then the first
 * network device.
 */
function defaultBoot(values: ConfigProperties): string {
  const drives = qemuDriveKeys.filter((key) => values[key] !== undefined);
  const cdrom = (key: string) => isCdrom(parseDrive(key, values[key] ?? ''));
  const order = [
    drives.find((key) => !cdrom(key)),
    drives.find((key) => cdrom(key)),
    qemuNetKeys.find((key) => values[key] !== undefined),
  ].filter((key) => key !== undefined);
  return `order=${order.join(';')}`;
}
