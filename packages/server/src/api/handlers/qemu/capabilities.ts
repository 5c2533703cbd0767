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
import { sectionValue } from '../../../config-store/documents/section-document.ts';
import { qemuCapabilities, vendorOf } from '../../../guests/qemu/capabilities.ts';
import { localCpuFlags, vmCpuFlags } from '../../../guests/qemu/command-line/cpu-flags.ts';
import { visibleModels } from '../../../guests/qemu/command-line/cpu-models.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';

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
    const localFlags = new Set(
      await localCpuFlags(services.paths, accel, services.accelerator().accelerator),
    );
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
