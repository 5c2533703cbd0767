/**
 * Handlers that report the CPU models and machine types that this node offers to guests, and its migration
 * capabilities.
 */
import { join } from 'node:path';
import {
  capabilitiesCpu,
  capabilitiesIndex,
  capabilitiesMachines,
  capabilitiesQemuIndex,
  nodeCpuFlags,
  nodeMigrationCapabilities,
} from '@ryokan/api/methods/node/node-capabilities.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { qemuCapabilities, vendorOf } from '../../../guests/qemu/capabilities.ts';
import {
  type Accelerator,
  supportedCpuFlags,
  vmCpuFlags,
} from '../../../guests/qemu/command-line/cpu-flags.ts';
import { cpuModelSections } from '../../../guests/qemu/command-line/cpu-models.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

export function capabilityHandlers(table: HandlerTable, services: DaemonServices): void {
  const { paths, settings, store } = services;
  table.on(capabilitiesIndex, () => childrenOf(capabilitiesIndex, 'name'));
  table.on(capabilitiesQemuIndex, () => childrenOf(capabilitiesQemuIndex, 'name'));
  const found = () => qemuCapabilities(join(paths.run, 'qemu-capabilities.json'));
  table.on(capabilitiesCpu, async ({ arch }, call) => {
    if (arch === 'aarch64') return [];
    const custom = visibleModels(store, call).map((section) => ({
      name: `custom-${section.id}`,
      vendor: vendorOf(sectionValue(section, 'reported-model') ?? ''),
      custom: 1 as const,
    }));
    return [...(await found()).cpus.map((model) => ({ ...model, custom: 0 as const })), ...custom];
  });
  table.on(capabilitiesMachines, async ({ arch }) =>
    arch === 'aarch64' ? [] : [...(await found()).machines],
  );
  table.on(nodeCpuFlags, async ({ accel = 'kvm', arch }) => {
    if (arch === 'aarch64') return [];
    const localFlags = new Set(await localCpuFlags(services, accel));
    // `nested-virt` is a vendor-neutral alias for `vmx` or `svm`.
    if (localFlags.has('vmx') || localFlags.has('svm')) localFlags.add('nested-virt');
    return vmCpuFlags(accel).map((flag) => ({
      ...flag,
      'supported-on': localFlags.has(flag.name) ? [settings.node] : [],
    }));
  });
  // When this is 1, clients offer to migrate the conntrack state.
  table.on(nodeMigrationCapabilities, () => ({ 'has-dbus-vmstate': 1 as const }));
}

/**
 * Returns the CPU flags available to guests on this node. Returns none for KVM if KVM is unavailable and so
 * cannot be queried.
 */
export async function localCpuFlags(services: DaemonServices, accelerator: Accelerator): Promise<string[]> {
  if (accelerator === 'kvm' && services.accelerator().accelerator !== 'kvm') return [];
  return supportedCpuFlags(services.paths, accelerator);
}

/** Returns the custom CPU models that the caller may see or use. */
export function visibleModels(store: ConfigStore, call: Call): Section[] {
  return cpuModelSections(store).filter(({ id }) =>
    call.can(`/mapping/cpu/${id}`, ['Mapping.Audit', 'Mapping.Use', 'Mapping.Modify'], true),
  );
}
