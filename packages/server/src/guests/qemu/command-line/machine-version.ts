/** Versions of machine types: `pc-q35-9.2+pve1` is QEMU's 9.2 with the first change that Proxmox VE made to it. */
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { machineFields, type QemuMachine } from '@ryokan/api/schema/qemu-options.ts';
import { optionOf } from '../config.ts';

export interface MachineVersion {
  readonly major: number;
  readonly minor: number;
  /** What stands behind `+pve`. */
  readonly revision: number;
}

/** The newest revision that a version of QEMU has, where there is one. Each changes hardware; see the uses of isAtLeast. */
const newestRevisions: Readonly<Record<string, number>> = { '4.1': 2, '9.2': 1, '10.0': 1, '11.0': 2 };

const newestRevision = (major: number, minor: number): number => newestRevisions[`${major}.${minor}`] ?? 0;

/** The version of a machine type. One without a version, `q35`, is the newest that the installed QEMU has. */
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

/** `pc-i440fx-9.2+pve1` for a board and a version. */
export function versionedType(board: string, [major, minor]: readonly [number, number]): string {
  const revision = newestRevision(major, minor);
  return `${board}-${major}.${minor}${revision > 0 ? `+pve${revision}` : ''}`;
}

const hasVersion = (type: string | undefined): boolean => /-\d/.test(type ?? '');

export const configuredMachine = (config: QemuConfig): QemuMachine =>
  optionOf(config, 'machine', machineFields) ?? {};

/** Whether the guest takes the newest version at every start. */
export const isUnversioned = (config: QemuConfig): boolean => !hasVersion(configuredMachine(config).type);

/**
 * The machine type of a running guest as a start can take it again. QEMU knows its own version only; the revision is
 * that of the guest's configuration.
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
