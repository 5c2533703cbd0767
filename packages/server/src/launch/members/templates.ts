/** Clones templates for the members of a group, and lets the members clone them. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { aclUpdate } from '@ryokan/api/methods/access/access-rules.ts';
import { poolUpdate } from '@ryokan/api/methods/access/pools.ts';
import { lxcClone } from '@ryokan/api/methods/lxc/lxc-copy.ts';
import { qemuConfigSet } from '@ryokan/api/methods/qemu/qemu.ts';
import { qemuClone } from '@ryokan/api/methods/qemu/qemu-copy.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import { privilegesOnPath } from '../../access/permissions.ts';
import { savedSshKeys } from '../../access/ssh-keys.ts';
import type { ClusterClient } from '../../cluster/rpc/cluster-client.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { usedVmids } from '../../guests/core/guest-store.ts';
import { unusedVmid } from '../../guests/core/next-vmid.ts';
import { storagesIn } from '../../guests/core/owned-volumes.ts';
import { isUnfinished } from '../../guests/core/quota/footprint.ts';
import { readQuotas, updateQuota } from '../../guests/core/quota/quotas.ts';
import { chargedGuest, UsageView } from '../../guests/core/quota/usage.ts';
import { type Guest, loadGuest } from '../../guests/guest.ts';
import { authorizeBridgeUse } from '../../network/bridge-access.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { allCachedImages } from '../images/cache.ts';
import { setContainerLogin } from '../lxc/login.ts';

export interface Provisioning {
  readonly services: GuestServices;
  /** Has the permissions of the task's user. */
  readonly client: ClusterClient;
  readonly task: TaskContext;
}

const maxVmidAttempts = 20;

export function requireTemplate(services: GuestServices, vmid: number): Guest {
  const guest = loadGuest(services, vmid);
  if (allCachedImages(services).some((image) => image.vmid === vmid))
    throw new ParameterError({
      templates: msg(
        'quota.cachedImage',
      )`template ${vmid} is a cached image, which has no network and almost no memory. Launch a VM from the image, and convert that VM to a template`,
    });
  if (guest.config.properties.template === '1') return guest;
  throw new ParameterError({
    templates: msg('quota.notTemplate')`guest ${vmid} is not a template. Convert it first`,
  });
}

export async function grantTemplateUse(
  { services, client }: Provisioning,
  template: Guest,
  group: string,
): Promise<void> {
  const { properties } = template.config;
  const grants = new Map([[`/vms/${template.vmid}`, 'PVETemplateUser']]);
  for (const storage of storagesIn(properties, template.driver))
    grants.set(`/storage/${storage}`, 'PVEDatastoreUser');
  for (const [key, text] of Object.entries(properties)) {
    if (!/^net\d+$/.test(key)) continue;
    const option = (name: string) => new RegExp(`(?:^|,)${name}=([^,]+)`).exec(text)?.[1];
    const port = {
      bridge: option('bridge'),
      tag: Number(option('tag')) || undefined,
      trunks: option('trunks'),
    };
    authorizeBridgeUse(services.store, { authorize: (path) => void grants.set(path, 'PVESDNUser') }, port);
  }
  // With propagation, a permission on a bridge would open all of its VLANs.
  for (const [path, roles] of grants)
    await client.send(services.settings.node, aclUpdate, { path, roles, groups: group, propagate: false });
}

/** Does nothing if the member still has the clone of an earlier run. */
export async function cloneForMember(
  run: Provisioning,
  template: Guest,
  pool: string,
  user: string,
): Promise<void> {
  const { services, client, task } = run;
  const { store } = services;
  if (await hasClone(run, template, pool)) return;
  const tried: number[] = [];
  for (;;) {
    const vmid = await unusedVmid(services, new Set([...usedVmids(store), ...tried]));
    // Recorded first, so that an interruption does not lead to a second clone.
    await updateQuota(store, pool, task.user, (quota) => {
      const others = Object.entries(quota.clones ?? {}).filter(([, other]) => other !== vmid);
      return { ...quota, clones: { ...Object.fromEntries(others), [template.vmid]: vmid } };
    });
    try {
      await client.waitForTask(await startClone(client, template, vmid, pool), task.warn);
    } catch (error) {
      if (error instanceof RyokanError && error.code === 'exists' && tried.push(vmid) < maxVmidAttempts)
        continue;
      throw error;
    }
    return addSshKeys(run, template, vmid, user);
  }
}

async function hasClone(
  { services: { store, settings }, client }: Provisioning,
  template: Guest,
  pool: string,
): Promise<boolean> {
  const vmid = readQuotas(store).get(pool)?.clones?.[template.vmid];
  const clone = vmid === undefined ? undefined : chargedGuest(store, vmid);
  if (vmid === undefined || !clone) return false;
  if (clone.record.pool !== pool) return new UsageView(store, []).members.get(vmid) === pool;
  if (isUnfinished(clone.file))
    throw new RyokanError(
      'state',
      msg(
        'quota.cloneUnfinished',
      )`the clone ${vmid} of an earlier run is unfinished. Wait for its task, or remove it`,
    );
  // The clone task was interrupted just before its last step.
  await client.send(settings.node, poolUpdate, { poolid: pool, vms: String(vmid) });
  return true;
}

/** Creates a linked clone if the storage supports that. */
function startClone(
  client: ClusterClient,
  { node, vmid, driver, config }: Guest,
  newid: number,
  pool: string,
): Promise<string> {
  const [label = ''] = (config.properties.name ?? config.properties.hostname ?? String(vmid)).split('.');
  const name = `${label.slice(0, 30)}-${pool.split('/').at(-1)}`.slice(0, 63).replace(/-{1,63}$/, '');
  const send = (full: boolean) =>
    driver.type === 'qemu'
      ? client.send(node, qemuClone, { node, vmid, newid, pool, full, name })
      : client.send(node, lxcClone, { node, vmid, newid, pool, full, hostname: name });
  return send(false).catch((error: unknown) => {
    if (error instanceof RyokanError && error.code === 'unsupported') return send(true);
    throw error;
  });
}

async function addSshKeys(
  { services, client, task }: Provisioning,
  { node, driver, config }: Guest,
  vmid: number,
  user: string,
): Promise<void> {
  const keys = savedSshKeys(services.store, user);
  if (keys.length === 0) return;
  if (driver.type === 'lxc') {
    // The same conditions as for a launch by the member. Root in a privileged container can become root on the node.
    const mayLogIn =
      config.properties.unprivileged === '1' &&
      privilegesOnPath(readUserConfig(services.store), user, `/vms/${vmid}`).set.has('VM.Config.Options');
    if (mayLogIn && node === services.settings.node)
      return setContainerLogin(services, vmid, { sshKeys: keys.join('\n'), password: undefined }, task);
    return task.warn(
      msg(
        'quota.keysNotSet',
      )`CT ${vmid} keeps the login of its template. The SSH keys of ${user} are added only to an unprivileged container on this node, with the privilege VM.Config.Options`,
    );
  }
  const present = decodeURIComponent(config.properties.sshkeys ?? '')
    .split('\n')
    .filter(Boolean);
  const sshkeys = encodeURIComponent([...new Set([...present, ...keys])].join('\n'));
  await client.send(node, qemuConfigSet, { node, vmid, sshkeys });
}
