/**
 * Parses and compares machine type versions. For example, `pc-q35-9.2+pve1` is QEMU's version 9.2 with the
 * first Proxmox VE revision.
 */
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { machineFields, type QemuMachine } from '@ryokan/api/schema/qemu-options.ts';
import { optionOf } from '../config.ts';

export interface MachineVersion {
  readonly major: number;
  readonly minor: number;
  /** The number after `+pve`. */
  readonly revision: number;
}

/**
 * Latest Proxmox VE revision (`+pveN`) by QEMU version. Versions without revisions are omitted. Each revision
 * changes the virtual hardware. See the callers of `isAtLeast`.
 */
const newestRevisions: Readonly<Record<string, number>> = { '4.1': 2, '9.2': 1, '10.0': 1, '11.0': 2 };

const newestRevision = (major: number, minor: number): number => newestRevisions[`${major}.${minor}`] ?? 0;

/**
 * Returns the version of a machine type. An unversioned type such as `q35` resolves to the newest version of
 * the installed QEMU.
 */
export function machineVersion(type: string, installed: readonly [number, number]): MachineVersion {
  const [, major, minor, revision] = /-(\d+)\.(\d+)(?:\.\d+)*(?:\+pve(\d+))?/.exec(type) ?? [];
  if (major === undefined || minor === undefined) {
    return { major: installed[0], minor: installed[1], revision: newestRevision(...installed) };
  }
  return { major: Number(major), minor: Number(minor), revision: Number(revision ?? 0) };
}

export function isAtLeast(version: MachineVersion, major: number, minor: number, revision = 0): boolean {
  const steps = [version.major - major, version.minor - minor, version.revision - revision];
  return (steps.find((step) => step !== 0) ?? 0) >= 0;
}

/** Formats a board and version as a machine type with the latest revision, such as `pc-i440fx-9.2+pve1`. */
export function versionedType(board: string, [major, minor]: readonly [number, number]): string {
  const revision = newestRevision(major, minor);
  return `${board}-${major}.${minor}${revision > 0 ? `+pve${revision}` : ''}`;
}

const hasVersion = (type: string | undefined): boolean => /-\d/.test(type ?? '');

export const configuredMachine = (config: QemuConfig): QemuMachine =>
  optionOf(config, 'machine', machineFields) ?? {};

/** Returns true if the machine type has no version, so that the VM gets the newest one at every start. */
export const isUnversioned = (config: QemuConfig): boolean => !hasVersion(configuredMachine(config).type);

/**
 * Returns the machine type of a running VM in a form that can be used to start it again. QEMU does not report
 * the Proxmox VE revision (`+pveN`), so the revision is derived from the VM config.
 */
export function runningMachineType(config: QemuConfig, qomType: string): string {
  const type = qomType.replace(/-machine$/, '');
  const { type: configured } = configuredMachine(config);
  const { major, minor } = machineVersion(type, [0, 0]);
  const revision = hasVersion(configured)
    ? machineVersion(configured ?? '', [0, 0]).revision
    : newestRevision(major, minor);
  return revision > 0 ? `${type}+pve${revision}` : type;
}
