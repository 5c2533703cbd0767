import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Caller } from '../access/caller.ts';
import { type ConfigProperties, newConfigFile } from '../guests/core/config/config-file.ts';
import { withSize } from '../guests/core/copy/clone-size.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestLabel, guestOwner, salvageGuest, usedVmids } from '../guests/core/guest-store.ts';
import { assertRoomForNewGuests } from '../guests/core/quota/enforce.ts';
import { footprintOf } from '../guests/core/quota/footprint.ts';
import { loadGuest } from '../guests/guest.ts';
import { netDevicesOf } from '../guests/network/net-devices.ts';
import { isStack } from '../guests/stack/commands.ts';
import { interfaceExists } from '../network/bridge.ts';
import { waitForVnet } from '../network/sdn/runtime/guest-port.ts';
import { assertBridgeExists } from '../network/tap.ts';
import { vlanBridgeName } from '../network/tap-plan.ts';
import { canFitDisk, noSpace } from '../storage/images/image-names.ts';
import { volumeSizeGiB } from './lxc/application.ts';
import { type LaunchPlan, lacksVlans, noVlansText } from './plan.ts';
import { assertNodeCanStart } from './qemu/hardware.ts';

const volumesGiB = ({ volumes, disk }: LaunchPlan): number =>
  volumes.reduce((sum, volume) => sum + volumeSizeGiB(volume, disk), 0);

export async function assertLaunchable(services: GuestServices, plan: LaunchPlan): Promise<void> {
  const { offer, names, pool, disk = 0 } = plan;
  // Only a stack needs the YAML parser.
  if (plan.request.compose !== undefined)
    (await import('./stack/precheck.ts')).assertPlausibleProject(plan.request);
  const properties = expectedProperties(services, plan);
  const footprint = footprintOf(offer.type, newConfigFile(properties));
  if (pool !== undefined)
    assertRoomForNewGuests(
      services.store,
      pool,
      { ...footprint, disk: Math.max(footprint.disk, disk) + volumesGiB(plan) },
      names.length,
    );
  await assertSpace(services, plan);
  if (offer.source.kind === 'template') await assertTemplateNetworks(services, offer.source.vmid, properties);
  if (offer.type === 'qemu') await assertNodeCanStart(services, offer.image, properties);
}

/** Only the guests that the caller can see count, so that each student can have a guest named `web`. */
function namesakes({ store }: GuestServices, caller: Caller, names: readonly string[]) {
  const wanted = new Set(names.map((name) => name.toLowerCase()));
  return [...usedVmids(store)].flatMap((vmid) => {
    const owner = guestOwner(store, vmid);
    if (!owner || !caller.can(`/vms/${vmid}`, ['VM.Audit'])) return [];
    const { properties } = salvageGuest(store, owner.type, owner.node, vmid).file;
    const name = properties.name ?? properties.hostname ?? '';
    if (properties.template === '1' || !wanted.has(name.toLowerCase())) return [];
    return [{ label: guestLabel(owner.type), vmid, name, isStack: isStack(properties) }];
  });
}

export const duplicateNameWarnings = (
  services: GuestServices,
  caller: Caller,
  names: readonly string[],
): Text[] =>
  namesakes(services, caller, names).map(
    ({ label, vmid, name }) =>
      msg`[launch.duplicateName] ${label} ${vmid} is already named '${name}'. Rename one of the two guests to use it by name.`,
  );

/** Users repeat the launch after they have corrected or changed the file. That would give them a second, empty stack. */
export function assertIsNewStack(
  services: GuestServices,
  caller: Caller,
  { request, names }: LaunchPlan,
): void {
  if (request.image !== stackImage) return;
  const present = namesakes(services, caller, names).find((guest) => guest.isStack);
  if (!present) return;
  const { label, vmid, name } = present;
  throw new ParameterError({
    name: msg`[launch.stackExists] ${label} ${vmid} is already a stack named '${name}'. To change it, edit its Compose file or run 'ryokan apply ${vmid} FILE'. For a second stack, choose another name`,
  });
}

export function expectedProperties(
  services: GuestServices,
  { offer, cores, memory, cpu }: LaunchPlan,
): ConfigProperties {
  const { source } = offer;
  const original = source.kind === 'template' ? loadGuest(services, source.vmid).config.properties : {};
  return { ...withSize(original, { cores, memory }), ...(cpu ? { cpu } : {}) };
}

/** A clone keeps the network devices of its template, and would be left behind if one of them kept it from starting. */
async function assertTemplateNetworks(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
): Promise<void> {
  // A pre-start hook may create the bridge.
  if (properties.hookscript !== undefined) return;
  for (const { key, bridge } of netDevicesOf(properties)) {
    if (bridge === undefined) continue;
    try {
      await waitForVnet(services, bridge, vmid);
      assertBridgeExists(bridge);
      const tag = Number(/(?:^|,)tag=(\d+)/.exec(properties[key] ?? '')?.[1]);
      const vlanBridge = tag ? vlanBridgeName(bridge, tag) : undefined;
      if (tag && lacksVlans(bridge) && !(vlanBridge && interfaceExists(vlanBridge)))
        throw new RyokanError('unsupported', noVlansText(bridge));
    } catch (cause) {
      throw new RyokanError(
        'state',
        msg`[launch.templateNetwork] the network device ${key} of template ${vmid} cannot be connected: ${textOf(cause)}`,
        { cause },
      );
    }
  }
}

/** The size of an image is unknown before its download. Assuming a large one avoids a needless refusal. */
const largestCloudImageGiB = 10;

export async function assertSpace({ storage }: GuestServices, plan: LaunchPlan): Promise<void> {
  if (plan.storage === undefined || plan.disk === undefined) return;
  const driver = await storage.driver(plan.storage);
  const { thin } = driver.capabilities;
  const status = await storage.usage(plan.storage);
  const sizes = [plan.disk, ...plan.volumes.map((volume) => volumeSizeGiB(volume, plan.disk))];
  const bytes = (thin ? Math.max(...sizes) : (plan.disk + volumesGiB(plan)) * plan.names.length) * 1024 ** 3;
  if (!canFitDisk(status, thin, bytes)) throw noSpace('the disk', plan.storage, bytes, status.available);
  // Even on a thin storage, a VM's disk grows by at most the free space. That would fail only after the download.
  const needsDownload = plan.offer.source.kind === 'cloud' && !plan.offer.cached;
  if (needsDownload && (plan.disk - largestCloudImageGiB) * 1024 ** 3 > status.available)
    throw noSpace('the disk', plan.storage, plan.disk * 1024 ** 3, status.available);
}
