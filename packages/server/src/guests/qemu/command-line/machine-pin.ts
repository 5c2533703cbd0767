/**
 * Pins the machine version of Windows VMs. An unpinned VM gets QEMU's newest version at each start. Linux
 * tolerates that, but Windows treats relocated devices as new hardware and may even fail to boot from its
 * disk.
 */
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { machineFields, type QemuMachine } from '@ryokan/api/schema/qemu-options.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import { readQemuConfig } from '../config.ts';
import type { HardwareVersion } from './hardware-version.ts';
import { configuredMachine, versionedType } from './machine-version.ts';
import { isWindows } from './windows.ts';

type Version = readonly [major: number, minor: number];

/**
 * Version assumed for Windows VMs that have no recorded creation version. This is the same approximation that
 * Proxmox VE uses.
 */
const versionBeforeMeta: Version = [5, 1];
/** Oldest recorded creation version that Proxmox VE honors. */
const firstTrusted: Version = [9, 1];

/**
 * Adds a version to a machine type, for example turning `q35` into `pc-q35-7.2`. Returns undefined if the
 * type is already versioned or is not a PC type.
 */
function withVersion({ type }: QemuMachine, version: Version): string | undefined {
  const board = { pc: 'pc-i440fx', q35: 'pc-q35' }[type ?? 'pc'];
  return board === undefined ? undefined : versionedType(board, version);
}

/**
 * Returns `values` with the machine type pinned to the installed QEMU version if a Windows VM is being
 * created or its `machine` key is changing. `present` is the VM's current config.
 */
export function pinMachine(
  values: ConfigProperties,
  present: ConfigProperties,
  installed: { readonly major: number; readonly minor: number },
): ConfigProperties {
  const { config } = readQemuConfig({ ...present, ...values });
  const creation = Object.keys(present).length === 0;
  if (!isWindows(config) || (!creation && values.machine === undefined)) return values;
  const machine = configuredMachine(config);
  const type = withVersion(machine, [installed.major, installed.minor]);
  return type === undefined
    ? values
    : { ...values, machine: formatPropertyString(machineFields, { ...machine, type }) };
}

/**
 * Returns the machine type to start a VM with. An unpinned Windows VM gets the QEMU version that was
 * installed when the VM was created, but never a version newer than the installed QEMU.
 */
export function machineTypeForStart(
  config: QemuConfig,
  installed: Version,
  hardware: HardwareVersion,
): string {
  const machine = configuredMachine(config);
  const configured = machine.type ?? 'pc';
  if (!isWindows(config)) return configured;
  const version = effectiveCreationVersion(config, hardware);
  return withVersion(machine, isNewer(version, installed) ? installed : version) ?? configured;
}

function effectiveCreationVersion(config: QemuConfig, hardware: HardwareVersion): Version {
  const createdWith = creationVersion(config);
  if (createdWith === undefined || (hardware === 2 && isNewer(firstTrusted, createdWith)))
    return versionBeforeMeta;
  return createdWith;
}

/** Returns the QEMU version that the VM was created with, if its config records it. */
export function creationVersion(config: QemuConfig): Version | undefined {
  const createdWith = /creation-qemu=(\d+\.\d+)/.exec(config.meta ?? '')?.[1];
  return createdWith === undefined ? undefined : parseVersion(createdWith);
}

export const isNewer = (version: Version, other: Version): boolean =>
  version[0] > other[0] || (version[0] === other[0] && version[1] > other[1]);

function parseVersion(text: string): Version {
  const [major = 0, minor = 0] = text.split('.').map(Number);
  return [major, minor];
}
