/** Clones templates for the members of a group, and lets the members clone them. */
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { aclUpdate } from '@ryokan/api/methods/access/access-rules.ts';
import { poolUpdate } from '@ryokan/api/methods/access/pools.ts';
import { qemuConfigSet } from '@ryokan/api/methods/qemu/qemu.ts';
import { mergeSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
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
import { createFromTemplate } from '../create.ts';
import { allCachedImages } from '../images/cache.ts';
import { setContainerLogin } from '../lxc/login.ts';
import type { LaunchTask } from '../steps.ts';

export interface Provisioning {
  readonly services: GuestServices;
  /** Has the permissions of the task's user. */
  readonly client: ClusterClient;
  readonly task: TaskContext;
}

type Clone = Pick<Guest, 'vmid' | 'node' | 'driver' | 'config'> & { readonly isNew: boolean };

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

/** If the member still has the clone of an earlier run, only adds the SSH keys that it has not received. */
export async function cloneForMember(
  run: Provisioning,
  template: Guest,
  pool: string,
  user: string,
): Promise<void> {
  const { services, task } = run;
  const { store } = services;
  const earlier = await findClone(run, template, pool);
  if (earlier !== undefined)
    return provideSshKeys(run, { ...loadGuest(services, earlier), isNew: false }, pool, user);
  const name = cloneName(template, pool);
  const tried: number[] = [];
  for (;;) {
    const vmid = await unusedVmid(services, new Set([...usedVmids(store), ...tried]));
    // Recorded first, so that an interruption does not lead to a second clone.
    await updateQuota(store, pool, task.user, (quota) => {
      const others = Object.entries(quota.clones ?? {}).filter(([, other]) => other !== vmid);
      const clonesWithKeys = quota.clonesWithKeys?.filter((other) => other !== vmid);
      return { ...quota, clonesWithKeys, clones: { ...Object.fromEntries(others), [template.vmid]: vmid } };
    });
    try {
      await createFromTemplate(services, { template, pool }, { vmid, name }, stepsOn(run, template.node));
    } catch (error) {
      if (error instanceof RyokanError && error.code === 'exists' && tried.push(vmid) < maxVmidAttempts)
        continue;
      throw error;
    }
    // The config of a clone on another node may not have arrived here yet.
    return provideSshKeys(run, { ...template, vmid, isNew: true }, pool, user);
  }
}

async function findClone(
  { services: { store, settings }, client }: Provisioning,
  template: Guest,
  pool: string,
): Promise<number | undefined> {
  const vmid = readQuotas(store).get(pool)?.clones?.[template.vmid];
  const clone = vmid === undefined ? undefined : chargedGuest(store, vmid);
  if (vmid === undefined || !clone) return undefined;
  if (clone.record.pool !== pool)
    return new UsageView(store, []).members.get(vmid) === pool ? vmid : undefined;
  if (isUnfinished(clone.file))
    throw new RyokanError(
      'state',
      msg(
        'quota.cloneUnfinished',
      )`the clone ${vmid} of an earlier run is unfinished. Wait for its task, or remove it`,
    );
  // The clone task was interrupted just before its last step.
  await client.send(settings.node, poolUpdate, { poolid: pool, vms: String(vmid) });
  return vmid;
}

const stepsOn = ({ client, task }: Provisioning, node: string): LaunchTask => ({
  ...task,
  async step(method, values) {
    const params: Record<string, unknown> = { ...values, node };
    const result = await client.send(node, method, params);
    if (method.task) await client.waitForTask(String(result), task.warn);
  },
});

function cloneName({ vmid, config }: Guest, pool: string): string {
  const [label = ''] = (config.properties.name ?? config.properties.hostname ?? String(vmid)).split('.');
  return `${label.slice(0, 30)}-${pool.split('/').at(-1)}`.slice(0, 63).replace(/-{1,63}$/, '');
}

/** A clone receives keys only once, so that a key which the member has removed from it does not return. */
async function provideSshKeys(run: Provisioning, clone: Clone, pool: string, user: string): Promise<void> {
  const { store } = run.services;
  const { vmid, node } = clone;
  const keys = savedSshKeys(store, user);
  if (keys.length === 0 || readQuotas(store).get(pool)?.clonesWithKeys?.includes(vmid)) return;
  // The member has converted the clone, and its volumes may be the base of other guests.
  if (!clone.isNew && clone.config.properties.template === '1') return;
  if (clone.driver.type === 'qemu') {
    const sshkeys = mergeSshKeys(clone.config.properties.sshkeys, keys);
    if (sshkeys !== undefined) await run.client.send(node, qemuConfigSet, { node, vmid, sshkeys });
  } else if (!(await addContainerKeys(run, clone, user, keys.join('\n')))) return;
  await updateQuota(store, pool, run.task.user, (quota) => ({
    ...quota,
    clonesWithKeys: [...(quota.clonesWithKeys ?? []), vmid],
  }));
}

/** Warns and returns false if the container cannot receive the keys now. */
async function addContainerKeys(
  { services, task }: Provisioning,
  { vmid, node, config, isNew }: Clone,
  user: string,
  sshKeys: string,
): Promise<boolean> {
  // The same conditions as for a launch by the member. Root in a privileged container can become root on the node.
  const mayLogIn =
    config.properties.unprivileged === '1' &&
    privilegesOnPath(readUserConfig(services.store), user, `/vms/${vmid}`).set.has('VM.Config.Options');
  if (!mayLogIn || node !== services.settings.node) {
    task.warn(
      msg(
        'quota.keysNotSet',
      )`CT ${vmid} keeps the login of its template. The SSH keys of ${user} are added only to an unprivileged container on this node, with the privilege VM.Config.Options`,
    );
    return false;
  }
  try {
    await setContainerLogin(services, vmid, isNew ? { sshKeys, origin: 'new' } : { sshKeys }, task);
  } catch (error) {
    await task.rollBack();
    if (!(error instanceof RyokanError && ['state', 'locked'].includes(error.code))) throw error;
    task.warn(textOf(error));
    return false;
  }
  // The member may start the container before this task ends, so its undos must not remain.
  task.keep();
  return true;
}
