/** Clones containers and container templates. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { lxcNetFields, lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import { keysWhere } from '@ryokan/api/schema/traits/lookup.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import { formatSize } from '../../core/config/disk-size.ts';
import { fillTargets } from '../../core/copy/clone.ts';
import { defaultCloneName } from '../../core/copy/clone-name.ts';
import { spaceForCopy } from '../../core/copy/volume-copy.ts';
import type { CloneOperations, CloneRequest } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { assertSpaceForSnapshot, copiedDisks, type SpaceNeed } from '../../core/snapshots/copy-space.ts';
import { requireLxcConfig } from '../config.ts';
import { containerConfigRules } from '../config-rules.ts';
import { idRanges } from '../ids.ts';
import { isRunning } from '../lifecycle/process.ts';
import { type ContainerSetupRequest, runContainerSetup } from '../lifecycle/run-setup.ts';
import { completeNetDevice, parseNetDevice } from '../net-device.ts';
import { withContainerFrozen } from '../snapshot/hold.ts';
import { assertContainerSupportsSnapshots } from '../snapshot/operations.ts';
import { slowCopyBytesPerSecond } from '../snapshot/pause.ts';
import { clearInheritedMount } from '../volumes/mount-protection.ts';
import { withMounted } from '../volumes/task-mount.ts';
import { withPointInTime } from './point-in-time.ts';
import { containerVolumes } from './volume-operations.ts';

const supportsSnapshots = (services: GuestServices, properties: ConfigProperties): Promise<boolean> =>
  assertContainerSupportsSnapshots(services, properties).then(
    () => true,
    (error: unknown) => {
      if (error instanceof RyokanError && error.code === 'unsupported') return false;
      throw error;
    },
  );

export const containerCloning: CloneOperations = {
  claimLock: 'create',
  async assertCloneable(services, { vmid, snapname, mayFreeze }, plan) {
    if (!plan.full || snapname !== undefined || !isRunning(services.paths, vmid)) return;
    // Another format would need a second mount of the frozen image.
    const canFreeze = plan.copies.every(({ source, format }) => source.format !== 'raw' || format === 'raw');
    if (!mayFreeze || !canFreeze) await assertContainerCopyable(services, vmid, plan.properties);
    const targets: SpaceNeed[] = [];
    for (const copy of plan.copies)
      targets.push({ storage: copy.storage, bytes: await spaceForCopy(services, copy) });
    await assertSpaceForSnapshot(services, await copiedDisks(services, plan.disks), targets);
  },
  async copyVolumes(services, { vmid, newid, snapname, mayFreeze }, plan, { copies, rateLimit }, task) {
    const inUse = isRunning(services.paths, vmid);
    const copy = (snapshot: string | undefined) => {
      const fromSnapshot = copies.map((diskCopy) => ({ ...diskCopy, plan: { ...diskCopy.plan, snapshot } }));
      return fillTargets(services, containerVolumes, newid, fromSnapshot, { rateLimit, inUse }, task);
    };
    if (!inUse || snapname !== undefined) return copy(snapname);
    if (!mayFreeze || (await supportsSnapshots(services, plan.properties)))
      return withPointInTime(services, vmid, `clone-${newid}`, plan.disks, task, copy);
    task.log(
      msg`[lxc.frozenForCopy] the storage has no snapshots, so CT ${vmid} is frozen until it has been copied`,
    );
    const bytes = plan.copies.reduce((sum, { source }) => sum + (source.used || source.size), 0);
    const copySeconds = bytes / Math.min(rateLimit ?? Infinity, slowCopyBytesPerSecond);
    await withContainerFrozen(services, vmid, task, () => copy(undefined), {
      extraSeconds: Math.ceil(copySeconds),
    });
  },
  async finish(services, request, plan, volumes, task) {
    const values = cloneValues(plan.properties, request, services.store);
    for (const [i, { key }] of plan.disks.entries()) {
      const volume = volumes[i];
      if (!volume) continue;
      await clearInheritedMount(services, volume.volid);
      // A directory without a size limit has no `size` property.
      const size = volume.size > 0 ? formatSize(volume.size) : undefined;
      values[key] = containerConfigRules.withVolume(key, plan.properties[key] ?? '', volume.volid, size);
    }
    await resetIdentity(services, request.newid, values, task);
    return values;
  },
};

/**
 * Throws if the container is running and its storages do not support snapshots. Copying files while they
 * change would produce an inconsistent clone.
 */
export async function assertContainerCopyable(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
): Promise<void> {
  if (!isRunning(services.paths, vmid)) return;
  await assertContainerSupportsSnapshots(services, properties).catch((cause: unknown) => {
    throw new RyokanError(
      'state',
      msg`[lxc.cloneRunning] Cannot do full clones on a running container without snapshots. Stop CT ${vmid} first (${textOf(cause)})`,
      { cause },
    );
  });
}

/** Keys that are specific to the source container or its snapshot and are not copied. */
const excludedKeys: ReadonlySet<string> = new Set(keysWhere('lxc', ({ cloned }) => cloned === false));

/**
 * Returns the source config with a new host name and new MAC addresses. The ID mapping is kept, because file
 * ownership depends on it.
 */
function cloneValues(
  original: ConfigProperties,
  { vmid, hostname, description }: CloneRequest,
  store: ConfigStore,
): Record<string, string> {
  const values: Record<string, string> = {};
  for (const [key, text] of Object.entries(original)) {
    if (excludedKeys.has(key)) continue;
    values[key] = (lxcNetKeys as readonly string[]).includes(key) ? withNewMac(key, text, store) : text;
  }
  values.hostname = hostname ?? defaultCloneName('CT', original.hostname, vmid);
  if (description) values.description = description;
  return values;
}

function withNewMac(key: string, text: string, store: ConfigStore): string {
  const { hwaddr: _hwaddr, ...netDevice } = parseNetDevice(key, text);
  return completeNetDevice(key, formatPropertyString(lxcNetFields, netDevice), store);
}

/**
 * Gives the clone its own identity. Two systems with the same machine-id would request the same DHCP lease
 * (systemd-networkd puts it in the client identifier) and would appear as one machine in aggregated journals.
 */
export async function resetIdentity(
  services: GuestServices,
  newid: number,
  values: Readonly<Record<string, string>>,
  task: TaskContext,
  setup: Pick<ContainerSetupRequest, 'origin' | 'sshKeys' | 'password'> = { origin: 'clone' },
): Promise<void> {
  const config = requireLxcConfig(values, newid);
  const ids = idRanges(config);
  const { rootfs } = values;
  if (rootfs === undefined) return;
  const { log } = task;
  await withMounted({ services, vmid: newid, ids }, { rootfs }, task, (root) =>
    runContainerSetup({ vmid: newid, root, ids, config, ...setup, scratchFolder: services.paths.run, log }),
  );
}
