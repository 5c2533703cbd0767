/** Format 4 keeps a class in the quotas of its pools. Gives it a plan and member records, and leaves the quotas as they are. */
import { readUserConfig } from '../../access/access-documents.ts';
import {
  type ClassPlan,
  classPools,
  type GuestRecord,
  type MemberRecord,
  parentOf,
  readClass,
  readClassMembers,
  saveMember,
  savePlan,
} from '../../classes/documents.ts';
import { classLockName } from '../../classes/run.ts';
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { identityOf } from '../../guests/core/identity.ts';
import { isUnfinished } from '../../guests/core/quota/footprint.ts';
import { type PoolQuota, readQuotas } from '../../guests/core/quota/quotas.ts';
import { chargedGuest } from '../../guests/core/quota/usage.ts';
import type { UpgradeStep } from '../step.ts';

type ClassServices = Pick<GuestServices, 'store' | 'settings'>;

export const classDocuments = {
  name: 'class-documents',
  changes: 'documents',
  async run(services: ClassServices) {
    const { store, settings } = services;
    const inQuotas = [...readQuotas(store)].flatMap(([pool, { plan }]) => (plan ? pool : []));
    for (const pool of new Set([...inQuotas, ...classPools(store)]))
      if (!readClass(services, pool) || unrecordedMembers(services, pool).length > 0)
        await withClusterLock(store, classLockName(pool), () => convert(services, pool), {
          node: settings.node,
        });
  },
} satisfies UpgradeStep;

async function convert(services: ClassServices, pool: string): Promise<void> {
  const { store } = services;
  const plan = readClass(services, pool)?.plan ?? planInQuota(services, pool);
  if (!plan) return;
  // The plan comes last, because a class without its members would give each of them a second pool.
  for (const { id, owner, quota } of unrecordedMembers(services, pool)) {
    const nested = `${pool}/${id}`;
    const record: MemberRecord = { user: owner, guests: guestsOf(store, nested, quota), roles: [plan.role] };
    await saveMember(store, { id, pool: nested, record }, {}, 'upgrade');
  }
  await savePlan(store, { pool, plan, members: [] }, {}, 'upgrade');
}

function planInQuota({ store, settings }: ClassServices, pool: string): ClassPlan | undefined {
  const plan = readQuotas(store).get(pool)?.plan;
  if (!plan) return undefined;
  const { group, role, limits, templates } = plan;
  const [node = settings.node] = templates.flatMap((vmid) => guestOwner(store, vmid)?.node ?? []);
  const images = templates.map(String);
  return { node, group, role, images, limits, applied: { limits }, keepsLogin: true };
}

function unrecordedMembers(services: ClassServices, pool: string) {
  const recorded = new Set(readClassMembers(services.store, pool).map(({ id }) => id));
  return [...readQuotas(services.store)].flatMap(([nested, quota]) => {
    const id = nested.slice(pool.length + 1);
    const { owner } = quota;
    return owner !== undefined && parentOf(nested) === pool && !recorded.has(id) ? { id, owner, quota } : [];
  });
}

function guestsOf(store: ConfigStore, pool: string, { clones = {}, clonesWithKeys = [] }: PoolQuota) {
  const { pools } = readUserConfig(store);
  return Object.entries(clones).flatMap(([image, vmid]): GuestRecord[] => {
    const guest = chargedGuest(store, vmid);
    if (!guest || !(guest.record.pool === pool || pools.get(pool)?.vms.has(vmid))) return [];
    const identity = isUnfinished(guest.file) ? undefined : identityOf(guest.file.properties);
    return [{ image, vmid, identity, hasKeys: clonesWithKeys.includes(vmid) }];
  });
}
