/** Context for changing the config of a running VM. It provides the active config and the QMP connection. */
import type { ConfigProperties } from '../../core/config/config-file.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { type CommandLineContext, commandLineContext } from '../command-line/context.ts';
import { withHardware } from '../command-line/hardware-version.ts';
import type { QemuHost } from '../command-line/host-input.ts';
import { runningMachineType } from '../command-line/machine-version.ts';
import { readQemuConfig } from '../config.ts';
import { type HotplugFeature, hotplugFeatures } from '../hotplug-features.ts';
import { nodeFacts } from '../lifecycle/start-host.ts';
import type { QmpClient } from '../qmp/client.ts';

/** A change to a single config key. */
export interface HotplugChange {
  readonly key: string;
  /** The value that the VM is running with, or undefined if the key is unset. */
  readonly before: string | undefined;
  /** The new value, or undefined to delete the key. */
  readonly after: string | undefined;
}

export interface HotplugContext {
  readonly services: GuestServices;
  readonly vmid: number;
  readonly qmp: QmpClient;
  readonly context: ChangeContext;
  /** The active config, excluding pending changes. */
  readonly properties: ConfigProperties;
  readonly features: ReadonlySet<HotplugFeature>;
  /**
   * Returns the command line context (see guests/qemu/command-line/context.ts) for the VM with one key
   * changed. `resources` holds the host resources prepared for that change.
   */
  describe(
    change: { key: string; value: string | undefined },
    resources?: Partial<QemuHost>,
  ): CommandLineContext;
}

export async function createHotplugContext(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
  qmp: QmpClient,
  context: ChangeContext,
): Promise<HotplugContext> {
  const facts = await nodeFacts({ services });
  const { enabled: kvm } = await qmp.execute<{ enabled: boolean }>('query-kvm');
  // Use the accelerator that the VM was started with, even if the node would now choose another.
  const accelerator = kvm ? 'kvm' : 'tcg';
  const type = await qmp.execute<string>('qom-get', { path: '/machine', property: 'type' });
  const machine = runningMachineType(readQemuConfig(properties).config, type);
  return {
    services,
    vmid,
    qmp,
    context,
    properties,
    features: hotplugFeatures(properties.hotplug),
    describe({ key, value }, resources = {}) {
      const { [key]: _before, ...others } = withHardware(properties);
      const { config } = readQemuConfig(value === undefined ? others : { ...others, [key]: value });
      const host = { ...facts, vmid, machine, volumes: {}, taps: {}, ...resources, accelerator } as QemuHost;
      return commandLineContext({ ...config, kvm }, host, (line) => context.log(line));
    },
  };
}
