/** Applies the switches `docker`, `vpn` and `device` of a launch as ordinary container options. */
import { statSync } from 'node:fs';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { lxcConfigSet } from '@ryokan/api/methods/lxc/lxc.ts';
import { switchChanges, switchesOf, vpnDevice } from '@ryokan/api/methods/lxc/lxc-switches.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { loadGuest } from '../../guests/guest.ts';
import { containerDevices } from '../../host/hardware/container-devices.ts';
import type { LaunchTask } from '../steps.ts';
import type { LaunchRequest, Offer } from '../types.ts';

const usedSwitches = ({ docker, vpn, device }: LaunchRequest): string[] =>
  Object.entries({ docker, vpn, device: device?.length }).flatMap(([name, value]) => (value ? [name] : []));

function isDevice(path: string): boolean {
  try {
    const stats = statSync(path);
    return stats.isCharacterDevice() || stats.isBlockDevice();
  } catch {
    return false;
  }
}

/** Throws if the switches would be refused after the container has been created. */
export function assertSwitchesUsable(
  services: GuestServices,
  caller: Caller,
  request: LaunchRequest,
  { type, source }: Offer,
): void {
  for (const name of usedSwitches(request)) {
    if (type !== 'lxc')
      throw new ParameterError({
        [name]: msg`[launch.switchNeedsContainer] this option applies only to containers. Omit it, or launch a container with the option 'container'`,
      });
    const isPrivileged =
      source.kind === 'template' && loadGuest(services, source.vmid).config.properties.unprivileged !== '1';
    if (!caller.isRoot && (name !== 'docker' || isPrivileged))
      throw new RyokanError('forbidden', msg`[access.rootOption] only root can set '${name}' config`);
  }
  const missing = [...(request.vpn ? [vpnDevice] : []), ...(request.device ?? [])].find(
    (path) => !isDevice(path),
  );
  if (missing !== undefined)
    throw new ParameterError({
      [missing === vpnDevice ? 'vpn' : 'device']:
        msg`[launch.noSuchDevice] '${missing}' is not a device of this node. 'pct devices' lists its GPUs and USB devices`,
    });
}

/** Adds the switches to a new container that has not been started. A clone keeps those of its template. */
export async function applySwitches(
  services: GuestServices,
  { isRoot }: Caller,
  request: LaunchRequest,
  vmid: number,
  task: LaunchTask,
): Promise<void> {
  if (usedSwitches(request).length === 0) return;
  const { properties } = loadGuest(services, vmid).config;
  const present = switchesOf(properties, isRoot);
  const devices = (request.device ?? []).flatMap(
    (path) => containerDevices().find((listed) => listed.path === path)?.paths ?? path,
  );
  const wanted = {
    docker: present.docker || request.docker === true,
    vpn: present.vpn || request.vpn === true,
    devices: [...present.devices, ...devices],
  };
  const changes = switchChanges(properties, wanted, isRoot);
  if (Object.keys(changes).length > 0) await task.step(lxcConfigSet, { vmid, ...changes });
}
