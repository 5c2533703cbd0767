/** Parses the `hotplug` config key, which lists the device types that may change while the VM runs. */

export type HotplugFeature = 'network' | 'disk' | 'cpu' | 'memory' | 'usb' | 'cloudinit';

/** Features that are enabled when the key is unset or 1. */
const defaultFeatures: readonly HotplugFeature[] = ['network', 'disk', 'usb'];

/** Parses the key's value, which is a list of features, 0 for none or 1 for the defaults. */
export function hotplugFeatures(text: string | undefined): ReadonlySet<HotplugFeature> {
  if (text === undefined || text === '1') return new Set(defaultFeatures);
  if (text === '0') return new Set();
  return new Set(text.split(/[,;\s]+/).filter(Boolean) as HotplugFeature[]);
}
