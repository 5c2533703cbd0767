/** Creates one guest of a launch or a class. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ImageSettings } from '@ryokan/api/methods/guests/launch.ts';
import { lxcConfigSet, lxcCreate, lxcDestroy, lxcResize } from '@ryokan/api/methods/lxc/lxc.ts';
import { lxcClone } from '@ryokan/api/methods/lxc/lxc-copy.ts';
import { qemuConfigSetAsync, qemuCreate, qemuDestroy, qemuResize } from '@ryokan/api/methods/qemu/qemu.ts';
import { qemuClone } from '@ryokan/api/methods/qemu/qemu-copy.ts';
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import { mergeSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { RawParams } from '@ryokan/api/validate.ts';
import type { CloneSize } from '../guests/core/copy/clone-size.ts';
import type { GuestDisk } from '../guests/core/driver.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, lockOf } from '../guests/core/guest-store.ts';
import { statedSizes } from '../guests/core/quota/footprint.ts';
import { withoutTrash } from '../guests/core/trash/guest.ts';
import { type Guest, loadGuest } from '../guests/guest.ts';
import { waitUntil } from '../util/wait-until.ts';
import { cloudVmConfig } from './images/cache.ts';
import { applicationValues, type PlannedVolume } from './lxc/application.ts';
import { setContainerLogin } from './lxc/login.ts';
import type { LaunchPlan } from './plan.ts';
import type { LaunchTask } from './steps.ts';

export interface NewGuest {
  readonly vmid: number;
  readonly name: string;
  readonly displayName?: string | undefined;
}

const methods = {
  qemu: {
    clone: qemuClone,
    nameKey: 'name',
    set: qemuConfigSetAsync,
    resize: qemuResize,
    destroy: qemuDestroy,
  },
  lxc: { clone: lxcClone, nameKey: 'hostname', set: lxcConfigSet, resize: lxcResize, destroy: lxcDestroy },
} as const;

const bridgePort = ({ network, request: { tag } }: LaunchPlan): string =>
  `bridge=${network?.bridge},firewall=1${tag ? `,tag=${tag}` : ''}`;

/** Its services are expected to return after the node has booted. */
const stackValues = ({ offer }: LaunchPlan): RawParams =>
  offer.image === stackImage ? { stack: true, onboot: true } : {};

export function createFromArchive(
  plan: LaunchPlan,
  { ostemplate, volumes }: { readonly ostemplate: string; readonly volumes: readonly PlannedVolume[] },
  { vmid, name, displayName }: NewGuest,
  task: LaunchTask,
): Promise<void> {
  const { pool, cores, memory } = plan;
  return task.step(lxcCreate, {
    vmid,
    ostemplate,
    pool,
    cores,
    memory,
    hostname: name,
    'display-name': displayName,
    unprivileged: true,
    rootfs: `${plan.storage}:${plan.disk}`,
    net0: `name=eth0,${bridgePort(plan)},ip=dhcp`,
    password: plan.request.password,
    'ssh-public-keys': plan.keys,
    ...stackValues(plan),
    ...applicationValues(plan.request, volumes, plan),
  });
}

/** `disk` is the volume ID or path of a disk image. */
export function createFromDisk(
  { pool, storage = '', memory }: LaunchPlan,
  { disk, bios }: { readonly disk: string; readonly bios: ImageSettings['bios'] },
  { vmid, name }: NewGuest,
  task: LaunchTask,
): Promise<void> {
  return task.step(qemuCreate, {
    vmid,
    name,
    pool,
    memory: memory?.toString(),
    ...cloudVmConfig(storage, disk, bios),
  });
}

/** The clone has its size from the start, because that of the template may exceed a quota. */
interface CloneRequest extends CloneSize {
  readonly template: Guest;
  readonly pool: string | undefined;
  readonly storage?: string | undefined;
  readonly full?: boolean | undefined;
  /** True for a cached image, which every user may clone. */
  readonly isPublic?: boolean;
}

export const changesStorage = (template: Guest, storage: string | undefined): boolean =>
  storage !== undefined && template.disks().some(({ volid }) => parseVolumeId(volid).storage !== storage);

/** Creates a linked clone if possible. The steps of `task` must run on the template's node. */
export async function createFromTemplate(
  services: GuestServices,
  { template, pool, storage, full, isPublic, cores, memory }: CloneRequest,
  { vmid, name }: NewGuest,
  task: LaunchTask,
): Promise<void> {
  const { clone, nameKey } = methods[template.driver.type];
  const isFree = () => lockOf(services, template.vmid) !== 'backup';
  if (!isFree()) task.log(msg`[launch.waitingForBackup] waiting for the backup of template ${template.vmid}`);
  await waitUntil(isFree, { intervalMs: 1000, signal: task.signal });
  const send = (kind: RawParams) =>
    task.step(
      clone,
      { vmid: template.vmid, newid: vmid, [nameKey]: name, pool, cores, memory, ...kind },
      { publicTemplate: isPublic ? template.vmid : undefined },
    );
  if (full || changesStorage(template, storage)) return send({ full: true, storage });
  // Only the template's node can tell whether its volumes support linked clones.
  await send({ full: false }).catch((error: unknown) => {
    if (error instanceof RyokanError && error.code === 'unsupported') return send({ full: true, storage });
    throw error;
  });
}

/** Gives a new clone the size, network and login of the launch, and removes the clone if that fails. */
export async function configureClone(
  services: GuestServices,
  plan: LaunchPlan,
  { vmid, displayName }: NewGuest,
  task: LaunchTask,
): Promise<void> {
  try {
    await configureGuest(services, plan, loadGuest(services, vmid), displayName, task);
  } catch (error) {
    await task.rollBack();
    await removeNewGuest(services, plan.offer.type, vmid, task);
    throw error;
  }
}

/** Removes a stopped guest that this task has created, and that has no data yet. */
export function removeNewGuest(
  services: GuestServices,
  type: GuestType,
  vmid: number,
  task: LaunchTask,
): Promise<void> {
  return task
    .step(
      methods[type].destroy,
      { vmid, ...withoutTrash(services.store) },
      { signal: new AbortController().signal },
    )
    .catch((cause: unknown) =>
      task.warn(msg`[launch.cloneKept] The incomplete guest ${vmid} could not be removed: ${textOf(cause)}`),
    );
}

export async function configureGuest(
  services: GuestServices,
  plan: LaunchPlan,
  guest: Guest,
  displayName: string | undefined,
  task: LaunchTask,
): Promise<void> {
  const { vmid } = guest;
  const { type } = plan.offer;
  const values = {
    'display-name': displayName,
    cores: plan.cores,
    memory: plan.memory?.toString(),
    ...(type === 'qemu' ? vmValues(plan, guest) : {}),
  };
  if (Object.values(values).some((value) => value !== undefined))
    await task.step(methods[type].set, { vmid, ...values });
  if (type === 'lxc' && plan.setsLogin)
    await setContainerLogin(
      services,
      vmid,
      { sshKeys: plan.keys, password: plan.request.password, origin: 'new' },
      task,
    );
  const disk = bootDiskOf(guest);
  if (disk && plan.disk && (await diskBytes(services, guest, disk)) < plan.disk * 1024 ** 3)
    await task.step(methods[type].resize, { vmid, disk: disk.key, size: `${plan.disk}G` });
}

/** Only the guest's node can read its volumes. The config of a new clone states their sizes. */
const diskBytes = async (services: GuestServices, guest: Guest, { volid }: GuestDisk): Promise<number> =>
  guest.node === services.settings.node
    ? (await services.storage.info(volid)).size
    : (statedSizes(guest.config).get(volid) ?? 0);

/** Returns the disk that a launch enlarges. */
export function bootDiskOf(guest: Guest): GuestDisk | undefined {
  const disks = guest.disks();
  const order = ['rootfs', ...(guest.config.properties.boot?.split(/[=;,]/) ?? [])];
  const [disk = disks[0]] = order.flatMap((key) => disks.filter((candidate) => candidate.key === key));
  return disk;
}

function vmValues(plan: LaunchPlan, { config: { properties } }: Guest): RawParams {
  const login = {
    ciuser: plan.user,
    cipassword: plan.request.password,
    sshkeys: plan.keys && mergeSshKeys(properties.sshkeys, plan.keys.split('\n')),
    ipconfig0: properties.ipconfig0 ?? 'ip=dhcp',
  };
  return {
    ...(plan.cores && properties.sockets ? { sockets: 1 } : {}),
    ...(plan.network ? { cpu: plan.cpu, net0: `virtio,${bridgePort(plan)}` } : {}),
    ...(plan.setsLogin ? login : {}),
    ...stackValues(plan),
    // An upgrade at the first boot would restart Docker and the agent while the services are started.
    ...(plan.offer.image === stackImage ? { ciupgrade: false } : {}),
  };
}
