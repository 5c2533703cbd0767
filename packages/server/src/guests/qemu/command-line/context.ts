/** What all parts of the command line share: configuration, host and a few facts derived from both. */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { memoryFields } from '@ryokan/api/schema/qemu-options.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { optionOf } from '../config.ts';
import { type BootIndexes, bootIndexes } from './boot-order.ts';
import { type Chipset, chipsetOf } from './devices/chipset.ts';
import type { HardwareVersion } from './hardware-version.ts';
import { type GuestRunPaths, guestRunPaths, type QemuHost } from './host-input.ts';
import { typeForStart } from './machine-pin.ts';
import { type MachineVersion, machineVersion } from './machine-version.ts';
import { windowsVersion } from './windows.ts';

export interface Guest {
  readonly config: QemuConfig;
  readonly host: QemuHost;
  readonly accelerator: 'kvm' | 'tcg';
  readonly chipset: Chipset;
  /** Which of the hardware versions it has; see hardware-version.ts. */
  readonly hardware: HardwareVersion;
  /** Machine type, `pc-q35-9.2+pve1` or `pc`. */
  readonly machine: string;
  readonly version: MachineVersion;
  readonly windows: boolean;
  /** See windows.ts; 0 for other systems. */
  readonly windowsVersion: number;
  /** MiB. */
  readonly memory: number;
  readonly paths: GuestRunPaths;
  readonly boot: BootIndexes;
  /** Tells the person who starts the guest that something is not as the configuration asks. */
  readonly note: (line: AnyText) => void;
}

export function guestContext(config: QemuConfig, host: QemuHost, note: (line: AnyText) => void): Guest {
  const hardware = config['hardware-version'] === 1 ? 1 : 2;
  const machine = host.machine ?? typeForStart(config, host.qemuVersion, hardware);
  const windows = windowsVersion(config);
  return {
    config,
    host,
    note,
    hardware,
    machine,
    version: machineVersion(machine, host.qemuVersion),
    accelerator: effectiveAccelerator(config, host.accelerator),
    chipset: chipsetOf(config),
    windows: windows > 0,
    windowsVersion: windows,
    memory: guestMemory(config),
    paths: guestRunPaths(host.runDir, host.vmid),
    boot: bootIndexes(config),
  };
}

/** The guest's key `kvm` overrules what the node found: 0 asks for emulation, 1 insists on KVM. */
export function effectiveAccelerator(config: QemuConfig, node: 'kvm' | 'tcg'): 'kvm' | 'tcg' {
  if (config.kvm === undefined) return node;
  return config.kvm ? 'kvm' : 'tcg';
}

/** Memory in MiB. */
export function guestMemory(config: QemuConfig): number {
  return optionOf(config, 'memory', memoryFields)?.current ?? 512;
}

const inOption = (key: string, problem: AnyText) => msg('qemu.inOption')`${key}: ${problem}`;

/** The configuration asks for something that cannot be; `key` says where. */
export function cannot(key: string, problem: AnyText): RyokanError {
  return new RyokanError('parameter', inOption(key, problem), { context: { key } });
}

/** The configuration asks for something that this version or this node does not have. */
export function notSupported(key: string, problem: AnyText): RyokanError {
  return new RyokanError('unsupported', inOption(key, problem), { context: { key } });
}

/** The start did not provide something: a fault of the program, not of the configuration. */
export function notProvided(key: string, what: string): RyokanError {
  return new RyokanError('failed', msg('qemu.notPrepared')`${key}: ${what} was not prepared for the start`, {
    context: { key },
  });
}
