/**
 * Builds the config of a clone from its source, with a new name, UUIDs and MAC addresses. This module does no
 * I/O.
 */

import { hasCreationDefault } from '@ryokan/api/methods/guests/creation-defaults.ts';
import { qemuNetKeys } from '@ryokan/api/schema/qemu-config.ts';
import { keysWhere } from '@ryokan/api/schema/traits/lookup.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import { defaultCloneName } from '../../core/copy/clone-name.ts';
import { disksOf } from './guest-disks.ts';

/** Keys that are specific to the source VM or to a snapshot and are not copied to the clone. */
const excludedKeys: ReadonlySet<string> = new Set(keysWhere('qemu', ({ cloned }) => cloned === false));

export interface CloneIdentity {
  /** VMID of the source VM. */
  readonly vmid: number;
  readonly name?: string | undefined;
  readonly description?: string | undefined;
  /** Value of the `meta` key, which records the creation time and QEMU version. */
  readonly meta: string;
  readonly newUuid: () => string;
  /** Returns the network device value with a new MAC address. */
  readonly newNetDevice: (text: string) => string;
}

/** Returns the clone's config without its disks. The caller adds the disks after creating them. */
export function cloneProperties(original: ConfigProperties, identity: CloneIdentity): Record<string, string> {
  const disks = new Set(disksOf(original).map((disk) => disk.key));
  const clone: Record<string, string> = {};
  for (const [key, text] of Object.entries(original)) {
    if (excludedKeys.has(key) || disks.has(key)) continue;
    clone[key] = (qemuNetKeys as readonly string[]).includes(key) ? identity.newNetDevice(text) : text;
  }
  clone.name = identity.name ?? defaultCloneName('VM', original.name, identity.vmid);
  if (identity.description) clone.description = identity.description;
  clone.meta = hasCreationDefault(original.meta, 'rdrand') ? `${identity.meta},rdrand=1` : identity.meta;
  clone.smbios1 = withUuid(original.smbios1, identity.newUuid());
  if (original.vmgenid !== undefined && original.vmgenid !== '0') clone.vmgenid = identity.newUuid();
  return clone;
}

/**
 * Returns the `smbios1` value with a new UUID. Other fields, such as serial number and manufacturer, are
 * kept.
 */
function withUuid(smbios: string | undefined, uuid: string): string {
  const rest = (smbios ?? '').split(',').filter((part) => part !== '' && !part.startsWith('uuid='));
  return [`uuid=${uuid}`, ...rest].join(',');
}
