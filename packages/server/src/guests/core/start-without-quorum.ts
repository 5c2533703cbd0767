/**
 * Handles guest starts while the cluster has no quorum. In that state, this node cannot know whether another
 * node has taken over a guest. Two running instances of a guest would corrupt any disk that both write to. If
 * only this node can run the guest, it starts normally. Otherwise the user must confirm that the guest is not
 * running elsewhere.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { quorumLoss } from '../../cluster/quorum.ts';
import { parseSections } from '../../config-store/documents/section-document.ts';
import type { GuestConfigFile } from './config/config-file.ts';
import type { ConfigRules } from './driver.ts';
import type { GuestServices } from './guest-services.ts';
import { guestLabel, readGuest, type StoredGuest, writeGuest } from './guest-store.ts';

/**
 * Throws 'state' if there is no quorum and the guest may be running on another node. `confirmed` means that
 * the user has ruled this out.
 */
export async function assertNotRunningElsewhere(
  services: GuestServices,
  rules: ConfigRules,
  vmid: number,
  confirmed: boolean,
): Promise<void> {
  if (confirmed || !quorumLoss(services.paths)) return;
  const risk = await riskOf(services, rules, vmid);
  if (!risk) return;
  throw new RyokanError(
    'state',
    msg(
      'guest.mayRunElsewhere',
    )`The cluster has no quorum, and ${guestLabel(rules.type)} ${vmid} may be running on another node: ${risk}. Two running copies would destroy its data. Restore the quorum, or start it with the option without-quorum if you are sure that it runs nowhere else`,
    { context: { vmid } },
  );
}

/** Returns the reason why another node could run this guest, or undefined if there is none. */
async function riskOf(
  { store, settings, storage }: GuestServices,
  rules: ConfigRules,
  vmid: number,
): Promise<Text | undefined> {
  const { properties } = readGuest(store, rules.type, settings.node, vmid).file;
  const sectionIds = (path: string) => parseSections(store.get(path)?.text ?? '').map(({ id }) => id);
  if (sectionIds('ha/resources.cfg').includes(String(vmid)))
    return msg('guest.riskHa')`it is managed by high availability`;
  if (sectionIds('replication.cfg').some((id) => id.startsWith(`${vmid}-`)))
    return msg('guest.riskReplica')`it is replicated to another node`;
  const storages = new Set(rules.disksOf(properties).map(({ volid }) => volid.split(':')[0] ?? ''));
  for (const name of storages) {
    if ((await storage.summary(name)).shared)
      return msg('guest.riskShared')`the storage '${name}' is shared between the nodes`;
  }
  return undefined;
}

/**
 * Stores config changes made during a start, such as applied pending changes. Without quorum, the guest
 * starts with its old config and the changes remain pending.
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
