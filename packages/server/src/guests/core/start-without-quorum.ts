/**
 * Starts while the cluster has no quorum. This node cannot know then whether the others have taken a guest over, and two
 * running copies destroy a disk that both write to. A guest that only this node can run starts; any other needs a person who
 * knows that it runs nowhere else.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { quorumLoss } from '../../cluster/quorum.ts';
import type { GuestConfigFile } from './config/config-file.ts';
import type { GuestKind } from './guest-kind.ts';
import type { GuestServices } from './guest-services.ts';
import { readGuest, type StoredGuest, writeGuest } from './guest-store.ts';

/** Rejects with 'state' when the guest may run on another node. `confirmed`: a person has said that it does not. */
export async function demandOnlyCopy(
  services: GuestServices,
  kind: GuestKind,
  vmid: number,
  confirmed: boolean,
): Promise<void> {
  if (confirmed || !quorumLoss(services.paths)) return;
  const risk = await riskOf(services, kind, vmid);
  if (!risk) return;
  throw new RyokanError(
    'state',
    msg(
      'guest.mayRunElsewhere',
    )`The cluster has no quorum, and ${kind.label} ${vmid} may be running on another node: ${risk}. Two running copies would destroy its data. Restore the quorum, or start it with the option without-quorum if you are sure that it runs nowhere else`,
    { context: { vmid } },
  );
}

/** What would let another node run this guest. */
async function riskOf(
  { store, settings, storage }: GuestServices,
  kind: GuestKind,
  vmid: number,
): Promise<Text | undefined> {
  const { properties } = readGuest(store, kind.type, settings.node, vmid).file;
  const names = (path: string, head: string) =>
    (store.get(path)?.text ?? '').split('\n').some((line) => new RegExp(`^\\w+: *${head}\\s*$`).test(line));
  if (names('ha/resources.cfg', String(vmid))) return msg('guest.riskHa')`it is managed by high availability`;
  if (names('replication.cfg', `${vmid}-\\d+`))
    return msg('guest.riskReplica')`it is replicated to another node`;
  const storages = new Set(kind.disksOf(properties).map(({ volid }) => volid.split(':')[0] ?? ''));
  for (const name of storages) {
    if ((await storage.summary(name)).shared)
      return msg('guest.riskShared')`the storage '${name}' is shared between the nodes`;
  }
  return undefined;
}

/**
 * Stores what a start has changed of a guest's document, such as pending changes. Without a quorum the guest starts as it was,
 * and they wait for the next start.
 */
export async function storeForStart(
  { store }: GuestServices,
  stored: StoredGuest,
  file: GuestConfigFile,
  warn: (text: string) => void,
): Promise<StoredGuest> {
  try {
    return await writeGuest(store, stored, file, 'start');
  } catch (error) {
    if (!(error instanceof RyokanError && error.code === 'unavailable')) throw error;
    warn('The cluster has no quorum: pending changes take effect at the next start');
    return stored;
  }
}
