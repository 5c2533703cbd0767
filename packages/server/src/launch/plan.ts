/** Fills in the defaults of a launch, and throws if it cannot succeed. It changes nothing. */

import { availableParallelism } from 'node:os';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { launchSizes, loginNamePattern } from '@ryokan/api/methods/guests/launch.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { stackImage, stackSize } from '@ryokan/api/schema/images/stack.ts';
import { requireSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../access/caller.ts';
import { assertPoolExists } from '../access/pools.ts';
import { savedSshKeys } from '../access/ssh-keys.ts';
import { backupTargets } from '../backup/check/health/job-storages.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { authorizeAllocateSpace } from '../guests/core/permissions.ts';
import { loadGuest } from '../guests/guest.ts';
import { type ForwardRights, requireForwardRights } from '../guests/network/port-forwards.ts';
import { portRangeOfPool } from '../guests/network/port-ranges.ts';
import { isGuestOnlyBridge } from '../host/net/guest-bridge.ts';
import { interfaceExists } from '../network/bridge.ts';
import { authorizeBridgeUse } from '../network/bridge-access.ts';
import { natBridge } from '../network/nat-bridge.ts';
import { isVnet } from '../network/sdn/runtime/vnet-group.ts';
import { assertBridgeExists, isVlanAware } from '../network/tap.ts';
import type { ContentType } from '../storage/core/driver.ts';
import { cachedBuilds } from './images/cache.ts';
import { isUrl, settingsOfFile } from './images/files.ts';
import {
  applicationOptions,
  assertSourcesUsable,
  isApplicationOffer,
  isApplicationTemplate,
  type PlannedVolume,
  parseVolumes,
} from './lxc/application.ts';
import { assertSwitchesUsable } from './lxc/switches.ts';
import { preferTrustedStorages } from './name-trust.ts';
import { requireOffer } from './offers.ts';
import {
  defaultBridge,
  diskContent,
  mayAllocate,
  storagesFor,
  usableBridges,
  usablePools,
  usableStorages,
} from './places.ts';
import { type PublishedPorts, planPorts } from './ports.ts';
import type { LaunchRequest, Offer } from './types.ts';

/** An undefined value keeps that of the template. */
export interface LaunchPlan {
  readonly request: LaunchRequest;
  readonly offer: Offer;
  readonly names: readonly string[];
  readonly pool: string | undefined;
  readonly storage: string | undefined;
  readonly network: { readonly bridge: string; readonly isNew: boolean } | undefined;
  readonly forwardRights?: ForwardRights | undefined;
  readonly cores: number | undefined;
  readonly memory: number | undefined;
  readonly disk: number | undefined;
  readonly cpu: string | undefined;
  readonly user: string | undefined;
  readonly keys: string | undefined;
  /** False for a template that has no login, or whose login the caller cannot change. */
  readonly setsLogin: boolean;
  /** The volumes of the request. Those of an image are known only after its download. */
  readonly volumes: readonly PlannedVolume[];
  readonly ports?: PublishedPorts | undefined;
}

type Can = (privilege: Privilege) => boolean;

/** `givenNetwork` is for a network that does not exist yet. The creation of the guest checks the permission for it. */
export async function planLaunch(
  services: GuestServices,
  caller: Caller,
  request: LaunchRequest,
  givenNetwork?: LaunchPlan['network'],
): Promise<LaunchPlan> {
  const pool = request.pool ?? (usablePools(services, caller)[0] || undefined);
  const path = pool === undefined ? '/vms' : `/pool/${pool}`;
  const can: Can = (privilege) => caller.can(path, [privilege]) || caller.can('/vms', [privilege]);
  const authorize = (...privileges: Privilege[]) =>
    caller.authorize(
      path,
      privileges.filter((privilege) => !can(privilege)),
    );
  authorize('VM.Allocate', 'VM.PowerMgmt');
  if (pool !== undefined) assertPoolExists(services.store, pool);
  authorizeAllocateSpace(caller, request.storage);
  authorizeBridgeUse(services.store, caller, request);
  const forwardRights = request['forward-ssh']
    ? requireForwardRights(caller, request.node, portRangeOfPool(services.store, pool))
    : undefined;
  if (forwardRights?.delegated) authorize('VM.Config.Network');

  const offer = await requireOffer(services, caller, request);
  const isTemplate = offer.source.kind === 'template';
  if (!isTemplate) authorize('VM.Config.CPU', 'VM.Config.Memory', 'VM.Config.Disk', 'VM.Config.Network');
  assertSwitchesUsable(services, caller, request, offer);
  const isDiskFile = offer.source.kind === 'file' && offer.type === 'qemu';
  // There is no template to clone, so the caller creates the whole VM.
  if (isDiskFile) authorize('VM.Config.HWType', 'VM.Config.Options', 'VM.Config.CDROM');
  const storage =
    request.storage ?? (isTemplate ? undefined : await defaultStorage(services, caller, offer, request.disk));
  if (storage !== undefined) services.storage.assertContentAllowed(storage, diskContent[offer.type]);
  const network = isTemplate
    ? undefined
    : (givenNetwork ?? (await planNetwork(services, caller, request, pool)));
  const setsLogin = canSetLogin(services, caller, offer, can);
  const isRegistry = offer.source.kind === 'registry';
  const isApplication = await isApplicationOffer(services, offer, request);
  const isStack = request.image === stackImage;
  const runsAsUser = isApplication && request.user !== undefined;
  if (isStack || request.env || request.restart || request.cmd || runsAsUser) authorize('VM.Config.Options');
  if (!isApplication) assertLoginName(request.user);
  const ports = await planPorts(services, caller, request, { pool, network });
  if (ports?.rights?.delegated) authorize('VM.Config.Network');
  assertUnused(request, [
    ...(isTemplate ? (['bridge', 'tag', 'nat'] as const) : []),
    ...(setsLogin ? [] : (['password', 'user'] as const)),
    ...(offer.type === 'lxc' && !isApplication ? (['user'] as const) : []),
    ...(isTemplate || offer.type === 'qemu' ? applicationOptions : []),
    ...(isApplication ? [] : (['restart', 'cmd'] as const)),
    ...(isRegistry ? (['password'] as const) : []),
    ...(offer.source.kind === 'cloud' || isRegistry || isStack || isUrl(request.image)
      ? []
      : (['refresh'] as const)),
    ...(isUrl(request.image) ? [] : (['checksum'] as const)),
    ...(isStack ? (['env'] as const) : (['compose'] as const)),
    ...(request.compose ? [] : (['compose-env', 'compose-files', 'wait'] as const)),
  ]);
  const keyText =
    request['ssh-public-keys'] ?? (isApplication ? '' : savedSshKeys(services.store, caller.user).join('\n'));
  const keys = requireSshKeys('ssh-public-keys', keyText).join('\n') || undefined;
  if (!isTemplate && !isApplication && !isStack && keys === undefined && request.password === undefined)
    throw new ParameterError({
      'ssh-public-keys': msg`[launch.noLogin] the guest would have no login. Specify a public SSH key or a password, or save a key in your account`,
    });
  const size = await planSize(services, request, isTemplate ? undefined : storage);
  const { source } = offer;
  const image =
    source.kind === 'cloud'
      ? source.image
      : source.kind === 'file' && isDiskFile
        ? settingsOfFile(services, source)
        : undefined;
  const vm = { cpu: image && (image.cpu ?? 'x86-64-v2-AES'), user: request.user ?? image?.user };
  const volumes = parseVolumes(request.volume);
  assertSourcesUsable(caller, volumes);
  return {
    request,
    offer,
    names: namesOf(request),
    pool,
    storage,
    network,
    forwardRights,
    keys,
    setsLogin,
    volumes,
    ports,
    ...size,
    ...vm,
  };
}

const namesOf = ({ name, count = 1 }: LaunchRequest): string[] =>
  count === 1
    ? [name]
    : Array.from({ length: count }, (_, index) => name.replace(/^[^.]+/, `$&-${index + 1}`));

function assertLoginName(user: string | undefined): void {
  if (user === undefined || new RegExp(`^${loginNamePattern}$`).test(user)) return;
  throw new ParameterError({
    user: msg`[launch.badLoginName] a login name has up to 32 lowercase letters, digits, '_' and '-', and starts with a letter`,
  });
}

function assertUnused(request: LaunchRequest, options: readonly (keyof LaunchRequest)[]): void {
  const option = options.find((name) => request[name]);
  if (option)
    throw new ParameterError({
      [option]: msg`[launch.optionUnused] this option cannot be applied to '${request.image}'. Omit it`,
    });
}

export function canSetLogin(
  services: GuestServices,
  caller: Caller,
  { source, type }: Offer,
  can: Can,
): boolean {
  if (source.kind !== 'template') return true;
  const { properties } = loadGuest(services, source.vmid).config;
  if (isApplicationTemplate(services, source.vmid)) return false;
  // Root in a privileged container can become root on the node.
  if (type === 'lxc')
    return properties.unprivileged === '1' ? can('VM.Config.Options') : caller.can('/', ['Sys.Modify']);
  const hasCloudInit = Object.entries(properties).some(
    ([key, value]) => /^(?:ide|sata|scsi)\d/.test(key) && value.includes('cloudinit'),
  );
  return (
    hasCloudInit &&
    !properties.cicustom?.includes('user=') &&
    (can('VM.Config.Cloudinit') || can('VM.Config.Network'))
  );
}

/** A named size is reduced to what the node has. `storage` is undefined for a template, which keeps its disk size. */
async function planSize(services: GuestServices, request: LaunchRequest, storage: string | undefined) {
  const name = request.size ?? (storage === undefined ? undefined : 'small');
  const size = request.image === stackImage && !request.size ? stackSize : name && launchSizes[name];
  const usableGiB = async (id: string) =>
    Math.max(1, Math.floor(((await services.storage.summary(id)).available / 1024 ** 3) * 0.8));
  return {
    cores: request.cores ?? (size && Math.min(size.cores, availableParallelism())),
    memory: request.memory ?? size?.memory,
    disk: request.disk ?? (size && storage ? Math.min(size.disk, await usableGiB(storage)) : undefined),
  };
}

async function defaultStorage(
  services: GuestServices,
  caller: Caller,
  { source, type }: Offer,
  diskGiB = 0,
): Promise<string> {
  const cached = source.kind === 'cloud' ? cachedBuilds(services, source.image) : [];
  const targets = backupTargets(services.store);
  const enabled = storagesFor(services, diskContent[type]).filter((storage) => !targets.has(storage));
  return (
    cached.find(({ storage }) => enabled.includes(storage) && mayAllocate(caller, storage))?.storage ??
    requireStorage(services, caller, diskContent[type], diskGiB * 1024 ** 3)
  );
}

export async function requireStorage(
  services: GuestServices,
  caller: Caller,
  content: ContentType,
  neededBytes = 0,
): Promise<string> {
  const usable = await usableStorages(services, caller, content, { neededBytes });
  const [storage] = content === 'vztmpl' ? preferTrustedStorages(services.store, caller, usable) : usable;
  if (storage !== undefined) return storage;
  throw new RyokanError(
    'state',
    msg`[launch.noStorage] no active storage for the content '${content}' is available to you on this node. Ask an administrator for Datastore.AllocateSpace on one`,
  );
}

async function planNetwork(
  services: GuestServices,
  caller: Caller,
  request: LaunchRequest,
  pool: string | undefined,
): Promise<LaunchPlan['network']> {
  if (request.nat) assertUnused(request, ['bridge', 'tag']);
  const nat = natBridge(services)?.name;
  const usable = request.nat || request.bridge ? [] : await usableBridges(services, caller);
  const existing = request.nat ? nat : (request.bridge ?? defaultBridge(services, caller, usable, pool));
  if (existing !== undefined && !interfaceExists(existing))
    throw new ParameterError({
      bridge: msg`[launch.noSuchBridge] the bridge '${existing}' does not exist on this node`,
    });
  const mayCreateNat = !nat && request.nat !== false && caller.can(`/nodes/${request.node}`, ['Sys.Modify']);
  if (existing === undefined && !mayCreateNat && usable.length > 0)
    throw new ParameterError({
      bridge: msg`[launch.chooseBridge] only private networks are available to you (${usable.join(', ')}). Specify one with the option 'bridge'`,
    });
  if (existing === undefined && !mayCreateNat)
    throw new RyokanError(
      'state',
      msg`[launch.noBridge] no bridge is available to you on this node. Ask an administrator for a bridge, and for SDN.Use on it`,
    );
  const bridge = existing ?? freeBridgeName();
  authorizeBridgeUse(services.store, caller, { bridge, tag: request.tag });
  if (existing !== undefined) assertBridgeExists(existing);
  if (request.tag !== undefined && (existing === undefined || lacksVlans(existing)))
    throw new ParameterError({
      tag: noVlansText(bridge),
    });
  return { bridge, isNew: existing === undefined };
}

export const noVlansText = (bridge: string) =>
  msg`[launch.noVlans] the bridge '${bridge}' has no VLANs. Omit the tag, or choose another bridge`;

/** Unless a bridge is VLAN-aware, a VLAN needs a physical port of the bridge. */
export const lacksVlans = (bridge: string): boolean =>
  !isVlanAware(bridge) && (isVnet(bridge) || isGuestOnlyBridge(bridge));

function freeBridgeName(): string {
  let number = 0;
  while (interfaceExists(`vmbr${number}`)) number++;
  return `vmbr${number}`;
}
