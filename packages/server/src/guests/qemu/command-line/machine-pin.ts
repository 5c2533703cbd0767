/**
 * Which machine version a guest keeps. Without one it gets the newest of QEMU at each start, which Linux does not mind;
 * Windows takes moved devices for new hardware, up to a disk that it does not boot from any more.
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

/** What Windows guests without any word about it were made on, or what is close enough: the rule of Proxmox VE. */
const versionBeforeMeta: Version = [5, 1];
/** From this version on, Proxmox VE believes the word that there is. */
const firstTrusted: Version = [9, 1];

/** The type `q35` as `pc-q35-7.2`; undefined for one that has a version, or is none of a PC. */
function withVersion({ type }: QemuMachine, version: Version): string | undefined {
  const board = { pc: 'pc-i440fx', q35: 'pc-q35' }[type ?? 'pc'];
  return board === undefined ? undefined : versionedType(board, version);
}

/**
 * The values with the present machine version written down, where a Windows guest is made or gets another machine.
 * `present` is its configuration so far.
 */
export function pinMachine(
  values: ConfigProperties,
  present: ConfigProperties,
  qemuVersion: string,
): ConfigProperties {
  const { config } = readQemuConfig({ ...present, ...values });
  const creation = Object.keys(present).length === 0;
  if (!isWindows(config) || (!creation && values.machine === undefined)) return values;
  const machine = configuredMachine(config);
  const type = withVersion(machine, parseVersion(qemuVersion));
  return type === undefined
    ? values
    : { ...values, machine: formatPropertyString(machineFields, { ...machine, type }) };
}

/**
 * The machine type for a start: a Windows guest whose configuration says no version gets that of the QEMU that it was
 * made with, as far as this one has it.
 */
export function typeForStart(config: QemuConfig, installed: Version, hardware: HardwareVersion): string {
  const machine = configuredMachine(config);
  const configured = machine.type ?? 'pc';
  if (!isWindows(config)) return configured;
  const version = versionMadeWith(config, hardware);
  return withVersion(machine, isNewer(version, installed) ? installed : version) ?? configured;
}

function versionMadeWith(config: QemuConfig, hardware: HardwareVersion): Version {
  const made = creationVersion(config);
  if (made === undefined || (hardware === 2 && isNewer(firstTrusted, made))) return versionBeforeMeta;
  return made;
}

/** The QEMU that the guest was made with, as far as its configuration knows. */
export function creationVersion(config: QemuConfig): Version | undefined {
  const made = /creation-qemu=(\d+\.\d+)/.exec(config.meta ?? '')?.[1];
  return made === undefined ? undefined : parseVersion(made);
}

export const isNewer = (one: Version, other: Version): boolean =>
  one[0] > other[0] || (one[0] === other[0] && one[1] > other[1]);

function parseVersion(text: string): Version {
  const [major = 0, minor = 0] = text.split('.').map(Number);
  return [major, minor];
}
