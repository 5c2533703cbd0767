/** The CPU flags and custom CPU models that a caller can choose from, for the node and cluster handlers. */
import type { Section } from '../../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { type Accelerator, supportedCpuFlags } from '../../../guests/qemu/command-line/cpu-flags.ts';
import { cpuModelSections } from '../../../guests/qemu/command-line/cpu-models.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call } from '../../handler-table.ts';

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
