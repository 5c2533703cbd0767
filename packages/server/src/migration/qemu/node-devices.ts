/** Devices and directories of its node that a VM uses. One with a mapping exists on other nodes, too: a VM that starts there gets theirs. */

import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { qemuHostpciKeys, qemuUsbKeys, qemuVirtiofsKeys } from '@ryokan/api/schema/qemu-config.ts';
import { hostpciFields, usbFields, virtiofsFields } from '@ryokan/api/schema/qemu-options.ts';
import { sectionValue } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import {
  dirEntries,
  type MappingKind,
  mappings,
  pciEntries,
  usbEntries,
} from '../../guests/core/mappings.ts';

export interface NodeDevice {
  /** `hostpci0`, `usb1`, … */
  readonly key: string;
  readonly mapping?: { readonly kind: MappingKind; readonly id: string };
}

const isBound = (key: string, text: string): boolean =>
  /^(?:hostpci\d+|parallel\d+|virtiofs\d+|ivshmem)$/.test(key) ||
  (/^usb\d+$/.test(key) && !/(?:^|[,=])spice(?:,|$)/.test(text)) ||
  (/^serial\d+$/.test(key) && text !== 'socket');

export function nodeDevices(properties: ConfigProperties): NodeDevice[] {
  return Object.entries(properties)
    .filter(([key, text]) => isBound(key, text))
    .map(([key, text]) => {
      const mapping = mappingOf(key, text);
      return mapping ? { key, mapping } : { key };
    });
}

function mappingOf(key: string, text: string): NodeDevice['mapping'] {
  const has = (keys: readonly string[]) => keys.includes(key);
  const [kind, id] = has(qemuHostpciKeys)
    ? (['pci', readPropertyString(hostpciFields, text).value?.mapping] as const)
    : has(qemuUsbKeys)
      ? (['usb', readPropertyString(usbFields, text).value?.mapping] as const)
      : has(qemuVirtiofsKeys)
        ? (['dir', readPropertyString(virtiofsFields, text).value?.dirid] as const)
        : [];
  return kind && id !== undefined ? { kind, id } : undefined;
}

/** Those that other nodes may have as well. */
export const mappedDevices = (devices: readonly NodeDevice[]): Required<NodeDevice>[] =>
  devices.flatMap(({ key, mapping }) => (mapping ? [{ key, mapping }] : []));

/** A mapping can say that its devices take their state along: QEMU then asks the driver. */
export function canMoveRunning(store: ConfigStore, { mapping }: NodeDevice): boolean {
  if (mapping?.kind !== 'pci') return false;
  const section = mappings(store, 'pci').find(({ id }) => id === mapping.id);
  return section !== undefined && sectionValue(section, 'live-migration-capable') === '1';
}

/** Keys of what keeps a running VM on its node. */
export const boundWhileRunning = (store: ConfigStore, properties: ConfigProperties): string[] =>
  nodeDevices(properties)
    .filter((device) => !canMoveRunning(store, device))
    .map(({ key }) => key);

/** Whether the VM finds the device when it starts on the node, as far as the documents tell. */
export function hasDevice(store: ConfigStore, { mapping }: NodeDevice, node: string): boolean {
  if (!mapping) return false;
  const section = mappings(store, mapping.kind).find(({ id }) => id === mapping.id);
  const entries = { pci: pciEntries, usb: usbEntries, dir: dirEntries }[mapping.kind];
  return section !== undefined && entries(section, node).length > 0;
}
