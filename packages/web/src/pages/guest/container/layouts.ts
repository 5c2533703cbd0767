/** Defines which config keys appear in the resource table and the network table of a container. */
import type { DeviceGroup } from '../config/config-model.ts';
import type { DeviceLayout } from '../vm/hardware-model.ts';

const resources: readonly (readonly [RegExp, DeviceGroup])[] = [
  [/^memory$/, 'memory'],
  [/^swap$/, 'swap'],
  [/^(cores|cpulimit|cpuunits)$/, 'cpu'],
  [/^rootfs$/, 'rootfs'],
  [/^mp\d+$/, 'mountpoint'],
  [/^unused\d+$/, 'unused'],
  [/^dev\d+$/, 'device'],
];

export const resourceLayout: DeviceLayout = {
  combined: { memory: ['memory'], swap: ['swap'], cpu: ['cores', 'cpulimit', 'cpuunits'] },
  order: ['memory', 'swap', 'cpu', 'rootfs', 'mountpoint', 'unused', 'device'],
  groupOf: (key) => resources.find(([pattern]) => pattern.test(key))?.[1],
};

export const netDeviceLayout: DeviceLayout = {
  combined: {},
  order: ['netDevice'],
  groupOf: (key) => (/^net\d+$/.test(key) ? 'netDevice' : undefined),
};
