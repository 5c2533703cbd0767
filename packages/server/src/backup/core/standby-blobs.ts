/** Adds to a deduplicated backup what a standby at another site needs besides the config. Restores do not read it. */
import { type Static, Type } from '@ryokan/api/schema/types.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import { poolOf } from '../../access/pools.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { currentIdentity } from '../../guests/core/identity.ts';
import { isRevoked, storedPortForwards } from '../../guests/network/port-forwards.ts';
import { selfContainedBlob, selfContainedRulesOf } from '../../network/firewall/self-contained.ts';
import type { NewBackup } from '../../storage/datastore/datastore.ts';

export const siteFactsBlob = 'site.conf';

const Optional = Type.Optional;
const Port = Type.Integer({ minimum: 1, maximum: 65_535 });
const Keys = Optional(Type.Array(Type.String({ maxLength: 40 }), { maxItems: 512 }));

/** Facts about the guest from its site. The reader must check it against this schema. */
export const SiteFacts = Type.Object({
  pool: Optional(Type.String({ pattern: '[\\w.-]{1,64}(?:/[\\w.-]{1,64}){0,2}' })),
  forwards: Optional(
    Type.Array(
      Type.Object({
        proto: Type.String({ pattern: 'tcp|udp' }),
        port: Port,
        guestPort: Port,
        count: Optional(Port),
      }),
      {
        maxItems: 1000,
      },
    ),
  ),
  /** For a guest that has failed over: the keys of the volumes whose data came from its source. */
  received: Keys,
  /** If `received` was not recorded: the keys of the options and volumes that did not arrive in full. */
  omitted: Keys,
});
export type SiteFacts = Static<typeof SiteFacts>;

type StoredRecord = NonNullable<ReturnType<typeof catalog.standbyGuest.read>>;

/** The part of a standby job's record that matters here. See standby/records.ts. */
interface Takeover extends Pick<SiteFacts, 'received' | 'omitted'> {
  readonly identity: { readonly uid?: string };
  readonly localUid?: string;
  readonly activeSince?: number;
  readonly isFailback?: boolean;
  readonly sourceKey?: string;
}

/** Returns the record of the last failover or switch that has made the guest active here. */
export function lastTakeover(store: ConfigStore, uid: string): Takeover | undefined {
  const records = catalog.standbyGuest.as<Takeover & StoredRecord>();
  const [last] = store
    .list('standby/')
    .flatMap(
      ({ path, text }) =>
        (text.includes(uid) && catalog.standbyGuest.match(path) && records.inspect(text).value) || [],
    )
    .filter(({ activeSince, localUid, identity }) => activeSince && (localUid ?? identity.uid) === uid)
    .sort((a, b) => (b.activeSince ?? 0) - (a.activeSince ?? 0));
  return last;
}

function volumeOrigins(store: ConfigStore, uid: string): Pick<SiteFacts, 'received' | 'omitted'> {
  const last = lastTakeover(store, uid);
  // A guest that has failed back is the original again, so all of its volumes count.
  if (!last || last.isFailback) return {};
  return last.received ? { received: last.received } : last.omitted ? { omitted: last.omitted } : {};
}

function siteFactsOf(store: ConfigStore, vmid: number): SiteFacts {
  const uid = currentIdentity(store, vmid)?.uid;
  const pool = poolOf(readUserConfig(store), vmid);
  const forwards = storedPortForwards(store, vmid)
    .filter((forward) => (forward.uid ?? uid) === uid && !isRevoked(store, forward))
    // The other site has other addresses, and must not open such a port on all of them.
    .filter(({ nodeAddress }) => nodeAddress === undefined)
    .map(({ proto, port, guestPort, count }) => ({ proto, port, guestPort, ...(count && { count }) }));
  return {
    ...(pool !== undefined && { pool }),
    ...(forwards.length > 0 && { forwards }),
    ...(uid !== undefined && volumeOrigins(store, uid)),
  };
}

export async function addStandbyBlobs(store: ConfigStore, backup: NewBackup): Promise<void> {
  const rules = selfContainedRulesOf(store, backup.vmid);
  if (rules !== undefined) await backup.addBlob(selfContainedBlob, Buffer.from(rules));
  const facts = siteFactsOf(store, backup.vmid);
  if (Object.keys(facts).length > 0) await backup.addBlob(siteFactsBlob, Buffer.from(JSON.stringify(facts)));
}
