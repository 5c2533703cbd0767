/** Spells guests that the API refers to only by VMID or HA resource ID. */
import { clusterResources } from '@ryokan/api/methods/cluster/cluster.ts';
import { translate } from '../i18n/index.ts';
import { callKey, queryClient } from './query.ts';
import { type Guest, guestDisplayName, isGuest, type Resource } from './rows.ts';

const indexes = new WeakMap<readonly Resource[], ReadonlyMap<number, Guest>>();

/** Returns the guest from the resource list that the app shell keeps loaded. */
export function cachedGuest(vmid: number): Guest | undefined {
  const rows = queryClient.getQueryData<Resource[]>(callKey(clusterResources, {}));
  if (!rows) return undefined;
  const index = indexes.get(rows) ?? new Map(rows.filter(isGuest).map((guest) => [guest.vmid, guest]));
  indexes.set(rows, index);
  return index.get(vmid);
}

/** Returns `VM 100 (web-1)` for `100` or `vm:100`. Without `withName`, returns `VM 100`. */
export function guestNameOf(id: number | string, withName = true): string {
  const [, prefix, digits] = /^(?:(vm|ct):)?(\d+)$/.exec(String(id)) ?? [];
  if (digits === undefined) return String(id);
  const vmid = Number(digits);
  const guest = cachedGuest(vmid);
  const type = guest?.type ?? (prefix && (prefix === 'ct' ? 'lxc' : 'qemu'));
  if (!type) return translate('guest.byId', { vmid });
  return guestDisplayName(withName && guest ? guest : { type, vmid });
}
