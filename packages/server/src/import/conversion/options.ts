/**
 * The options that a source may set, apart from volumes and network devices. This is an allow list, so that neither
 * a compromised source nor an option of a later version gives a guest access to the node.
 */
import { traitsOf } from '@ryokan/api/schema/traits/lookup.ts';
import { isolatedContainerConfig } from '../../backup/container/isolated-config.ts';
import { isolatedVmConfig } from '../../backup/vm/isolated-config.ts';
import {
  type ConfigProperties,
  newConfigFile,
  serializeConfigFile,
} from '../../guests/core/config/config-file.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import { guestDrivers } from '../../guests/drivers.ts';

const pick = (config: ConfigProperties, keeps: (key: string, text: string) => boolean): ConfigProperties =>
  Object.fromEntries(Object.entries(config).filter(([key, text]) => keeps(key, text)));

export const isSpiceUsb = (key: string, text: string): boolean =>
  /^usb\d+$/.test(key) && /^(?:host=)?spice(?:,usb3=[01])?$/.test(text);

/** The raw lines that are derived from an OCI image. They affect only the process inside the container. */
const processLine = /^lxc\.(?:init\.(?:cwd|uid|gid|groups)|signal\.halt) *[:=]\P{C}*$/u;

/** With `isStrict`, members of a later version are invalid too. */
export function isValidValue(type: GuestType, key: string, text: string, isStrict = false): boolean {
  try {
    // This throws for a line break, which would add a key to the file.
    serializeConfigFile(newConfigFile({ [key]: text }), type);
  } catch {
    return false;
  }
  return guestDrivers[type].config.invalidKeys({ [key]: text }, isStrict).length === 0;
}

export function allowedOptions(type: GuestType, source: ConfigProperties): ConfigProperties {
  const config = pick(source, (key) => !guestDrivers[type].config.isVolumeKey(key));
  const imported = pick(config, (key) => traitsOf(type, key).imported === true);
  const isolated = pick(
    type === 'qemu' ? isolatedVmConfig(config, []) : isolatedContainerConfig(config),
    (key) => traitsOf(type, key).imported !== false,
  );
  if (type === 'qemu') return { ...isolated, ...imported, ...pick(config, isSpiceUsb) };
  const { features = '', ...others } = isolated;
  const harmless = features.split(',').filter((feature) => /^(?:nesting|keyctl|fuse)=|^\w+=0$/.test(feature));
  const lines = (config.lxc ?? '').split('\n').filter((line) => processLine.test(line));
  return {
    ...others,
    ...(lines.length > 0 ? { lxc: lines.join('\n') } : {}),
    ...(harmless.length > 0 ? { features: harmless.join(',') } : {}),
    ...imported,
  };
}
