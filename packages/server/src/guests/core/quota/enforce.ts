/** The transaction hook that enforces the quotas of pools. */

import { isDeepStrictEqual } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type QuotaResource, quotaResources } from '@ryokan/api/schema/pools/quota.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { StoreView, Transaction } from '../../../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { parseGuestPath } from '../guest-store.ts';
import { chargedVolumes, chargeGib } from './charged-volumes.ts';
import { type Footprint, footprintOf, isUnfinished, statedSizes } from './footprint.ts';
import { hasQuotas, quotasPath, readQuotas, withParents } from './quotas.ts';
import { chargedGuest, joiningGuests, recordText, recordVmid, type Usage, UsageView } from './usage.ts';

const serialPath = catalog.quotaSerial.path();
const sharedPaths = [catalog.users.path(), catalog.haResources.path(), quotasPath];

/** These subsystems protect or recover what exists. A user ID cannot be one of them, because it contains `@`. */
const exemptAuthors = ['ha', 'replication', 'backup', 'undo'];

export function enforceQuotas(transaction: Transaction): void {
  releaseChargesOfRemovedQuotas(transaction);
  checkNewCharges(transaction);
  checkGuests(transaction);
}

/** A later pool with the same name must not inherit them. The volumes still count for the limit of a parent pool. */
function releaseChargesOfRemovedQuotas({ writes, before, after, write }: Transaction): void {
  if (!writes.some(({ path }) => path === quotasPath)) return;
  const charges = chargedVolumes(before);
  if (charges.length === 0) return;
  const [from, to] = [before, after].map(
    (store) => catalog.poolQuotas.inspect(store.get(quotasPath)?.text ?? '{}').value,
  );
  if (!from || !to) return;
  for (const { path, ...charge } of charges) {
    const { pool, volid } = charge;
    if (!withParents(pool).some((id) => from[id] && !to[id] && (id === pool || !to[pool]))) continue;
    const heir = withParents(pool).findLast((id) => to[id]?.limits?.['extra-storage'] !== undefined);
    write(path, heir && volid ? catalog.chargedVolume.format({ ...charge, pool: heir }) : null);
  }
}

function checkNewCharges(transaction: Transaction): void {
  for (const { path, text } of transaction.writes) {
    const charge = text && catalog.chargedVolume.match(path) && catalog.chargedVolume.inspect(text).value;
    // A record with a volume describes what exists, for example after a join or a restore.
    if (!charge || charge.volid !== undefined || transaction.options.recordsFact) continue;
    transaction.dependOn(serialPath);
    transaction.write(serialPath, '\n');
    assertRoomForData(transaction.before, charge.pool, chargeGib(charge.bytes));
  }
}

/** Throws unless `gib` more fit the limit `extra-storage` of the pool and its parents. */
export function assertRoomForData(store: Pick<ConfigStore, 'get' | 'list'>, pool: string, gib: number): void {
  const view = new UsageView(store, []);
  const none = view.ofPool(pool, new Set());
  const added = { ...none, used: { ...none.used, 'extra-storage': gib } };
  for (const limited of withParents(pool).reverse())
    assertWithinQuota(store, limited, [none, added], (resource) => view.total(limited, resource) + gib);
}

/** No transaction changes both guests and charged volumes, so those can be listed in the earlier state. */
const stateAfter = ({ before, after }: Transaction): Pick<ConfigStore, 'get' | 'list'> => ({
  get: (path) => after.get(path),
  list: (prefix) => before.list(prefix),
});

function checkGuests(transaction: Transaction): void {
  const { writes, options } = transaction;
  const vmids = new Set(writes.flatMap(({ path }) => parseGuestPath(path)?.vmid ?? recordVmid(path) ?? []));
  const isShared = writes.some(({ path }) => sharedPaths.includes(path));
  if ((vmids.size === 0 && !isShared) || !hasQuotas(transaction.after)) return;
  const isUnchanged = (vmid: number) =>
    isDeepStrictEqual(chargedState(transaction.before, vmid), chargedState(transaction.after, vmid));
  if (!isShared && [...vmids].every(isUnchanged)) return;

  transaction.dependOn(serialPath);
  transaction.write(serialPath, '\n');
  const joining = [...joiningGuests(transaction.before), ...vmids];
  const before = new UsageView(transaction.before, joining);
  if (isShared) {
    const { members, startedByHa } = new UsageView(stateAfter(transaction), []);
    for (const vmid of [...before.members.keys(), ...members.keys()]) {
      if (before.members.get(vmid) === members.get(vmid)) continue;
      vmids.add(vmid);
      const record = catalog.guestUsage.read(transaction.after, vmid);
      if (record?.pool && members.has(vmid))
        transaction.write(catalog.guestUsage.path(vmid), recordText({ ...record, pool: undefined }));
    }
    for (const vmid of startedByHa) if (!before.startedByHa.has(vmid)) vmids.add(vmid);
  }
  for (const vmid of vmids) {
    const { isMigrated } = followConfig(transaction, vmid);
    if (isMigrated) vmids.delete(vmid);
  }
  if (options.recordsFact || exemptAuthors.includes(options.author ?? '')) return;
  const after = new UsageView(stateAfter(transaction), joining);
  // An editor removes user.cfg before it writes the new one, which must not count as growth.
  for (const pool of new Set([...vmids].flatMap((vmid) => after.poolsOf(vmid).reverse())))
    if (before.pools.has(pool)) {
      const change = [before.ofPool(pool, vmids), after.ofPool(pool, vmids)] as const;
      assertWithinQuota(transaction.after, pool, change, (resource) => after.total(pool, resource));
    }
}

/** Predicts the refusal that creating and starting `count` such guests would meet. It reserves nothing. */
export function assertRoomForNewGuests(
  store: ConfigStore,
  pool: string,
  each: Footprint,
  count: number,
): void {
  if (!hasQuotas(store)) return;
  const view = new UsageView(store, joiningGuests(store));
  const none = view.ofPool(pool, new Set());
  const [cpus, memory, disk] = [each.cpus * count, each.memory * count, each.disk * count];
  const used = {
    ...none.used,
    guests: count,
    cpus,
    memory,
    disk,
    'running-cpus': cpus,
    'running-memory': memory,
  };
  for (const limited of withParents(pool).reverse()) {
    assertWithinQuota(
      store,
      limited,
      [none, { ...none, used }],
      (resource) => view.total(limited, resource) + used[resource],
    );
  }
}

/** Predicts the refusal that creating stopped guests would meet after the guests `replaced` have been deleted. */
export function assertRoomForReplacements(
  store: ConfigStore,
  pool: string,
  added: readonly Footprint[],
  replaced: ReadonlySet<number>,
): void {
  if (!hasQuotas(store)) return;
  const view = new UsageView(store, joiningGuests(store));
  const none = view.ofPool(pool, new Set());
  const sum = (key: keyof Footprint) => added.reduce((total, each) => total + Number(each[key]), 0);
  const used = {
    ...none.used,
    guests: added.length,
    cpus: sum('cpus'),
    memory: sum('memory'),
    disk: sum('disk'),
  };
  const unlimited = { ...none.unlimited, cpus: sum('hasUnlimitedCpus'), disk: sum('unlimitedVolumes') };
  for (const limited of withParents(pool).reverse()) {
    const freed = view.ofPool(limited, replaced).used;
    const totalOf = (resource: QuotaResource) =>
      view.total(limited, resource) - freed[resource] + used[resource];
    assertWithinQuota(store, limited, [none, { used, unlimited }], totalOf);
  }
}

/** Returns everything about a guest that can affect its usage. */
function chargedState(store: StoreView, vmid: number): unknown {
  const guest = chargedGuest(store, vmid);
  return (
    guest && [
      footprintOf(guest.type, guest.file),
      statedSizes(guest.file),
      isUnfinished(guest.file),
      guest.record,
    ]
  );
}

/** Keeps the size of a disk that becomes unused, and ends the reservation of a guest that is now complete. */
function followConfig(transaction: Transaction, vmid: number): { isMigrated: boolean } {
  const before = chargedGuest(transaction.before, vmid);
  const after = chargedGuest(transaction.after, vmid);
  if (!before || !after) return { isMigrated: false };
  const isMigrated = before.node !== after.node && !isUnfinished(before.file);
  const stated = statedSizes(before.file);
  const sizes = { ...after.record.sizes };
  for (const [volid, size] of statedSizes(after.file)) {
    if (size !== undefined) continue;
    // A migration can rename a volume, but keeps its key.
    const [key = ''] =
      Object.entries(after.file.properties).find(([, text]) => isMigrated && text === volid) ?? [];
    const known = stated.get(volid) ?? after.record.sizes?.[before.file.properties[key] ?? volid];
    if (known !== undefined) sizes[volid] = known;
  }
  const isCompleted = isUnfinished(before.file) && !isUnfinished(after.file);
  const text = recordText({
    ...after.record,
    sizes,
    reserved: isCompleted ? undefined : after.record.reserved,
  });
  if (text !== recordText(after.record)) transaction.write(catalog.guestUsage.path(vmid), text);
  return { isMigrated };
}

function assertWithinQuota(
  store: StoreView,
  pool: string,
  [from, to]: readonly [Usage, Usage],
  totalOf: (resource: QuotaResource) => number,
): void {
  const grown = quotaResources.filter(
    (name) => to.used[name] > from.used[name] || to.unlimited[name] > from.unlimited[name],
  );
  // A new snapshot is empty, but keeps whatever the guest overwrites from then on.
  if (grown.includes('snapshots')) grown.push('extra-storage');
  if (grown.length === 0) return;
  const { limits, owner, end = Infinity } = readQuotas(store).get(pool) ?? {};
  const refusal = (text: Text) => new RyokanError('state', text, { context: { pool } });
  if (end * 1000 <= Date.now() && grown.includes('running-cpus'))
    throw refusal(
      // Only the pool of a member of a class has an owner.
      owner !== undefined
        ? msg`[quota.memberEnded] pool '${pool}' has reached its end date, so its guests cannot run. Their data is kept. The teacher of the class can extend the end date`
        : msg`[quota.ended] pool '${pool}' has reached its end date, so its guests cannot run. Their data is kept. Ask an administrator to change the end date`,
    );
  for (const resource of grown) {
    const limit = limits?.[resource];
    if (limit === undefined) continue;
    if (to.unlimited[resource] > from.unlimited[resource])
      throw refusal(
        resource === 'disk'
          ? msg`[quota.needsSize] the quota of pool '${pool}' limits disk space, so each volume needs a size. Specify one, on a storage that can enforce it`
          : msg`[quota.needsCores] the quota of pool '${pool}' limits CPUs, so each container needs the option 'cores'. Set it first`,
      );
    const total = totalOf(resource);
    if (total > limit)
      throw refusal(
        msg`[quota.exceeded] the quota of pool '${pool}' limits ${resourceNames[resource]} to ${limit}, but this would need ${Math.ceil(total * 100) / 100}. Free some first, or ask an administrator to raise the limit`,
      );
  }
}

const resourceNames: Readonly<Record<QuotaResource, Text>> = {
  guests: msg`[quota.guests] guests`,
  cpus: msg`[quota.cpus] CPUs`,
  memory: msg`[quota.memory] memory (MiB)`,
  disk: msg`[quota.disk] disk space (GiB)`,
  'extra-storage': msg`[quota.extraStorage] backups, uploads, spare volumes and snapshot data (GiB)`,
  snapshots: msg`[quota.snapshots] snapshots`,
  'running-cpus': msg`[quota.runningCpus] the CPUs of running guests`,
  'running-memory': msg`[quota.runningMemory] the memory of running guests (MiB)`,
};
