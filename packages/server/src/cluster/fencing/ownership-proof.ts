/**
 * Proves that no other node has owned a frozen guest since it last ran. Every change of ownership rewrites the guest's
 * claim, so the proof does not depend on who changed it or why. See docs/decisions/0022-riding-out-outages.md.
 */
import { decode, encode, type KeyValue, toNumber } from '../../config-store/etcd/wire.ts';
import { prefix } from '../../config-store/etcd-connection.ts';

/** The keys of the documents at `claimPath` and `guestPath` (guests/core/guest-store.ts). */
export const claimsPrefix = `${prefix}/doc/vmlist/`;
export const claimKey = (vmid: number): string => `${claimsPrefix}${vmid}`;
export const configKey = (type: string, node: string, vmid: number): string =>
  `${prefix}/doc/nodes/${node}/${type === 'lxc' ? 'lxc' : 'qemu-server'}/${vmid}.conf`;

export function parseClaim(claim: KeyValue | undefined): { readonly type: string; readonly node: string } {
  const [type = '', node = ''] = decode(claim?.value).trim().split(' ');
  return { type, node };
}

export interface OwnershipEvidence {
  readonly node: string;
  /** Revision of the last heartbeat under which the guests ran, or 0 if it is unknown. */
  readonly ranAt: number;
  /** Revision of the heartbeat that has read `claims`. */
  readonly revision: number;
  readonly claims: readonly KeyValue[];
  /** Reads a key at a past revision. Returns undefined if the key did not exist, or if etcd has compacted that revision. */
  readPast(key: string, revision: number): Promise<KeyValue | undefined>;
}

/** Returns the guests that may continue. Rejects if `readPast` does. */
export async function provenGuests(vmids: readonly number[], evidence: OwnershipEvidence): Promise<number[]> {
  if (evidence.ranAt === 0) return [];
  const claims = new Map(evidence.claims.map((claim) => [claim.key, claim]));
  const verdicts = await Promise.all(
    vmids.map((vmid) => isProven(vmid, claims.get(encode(claimKey(vmid))), evidence)),
  );
  return vmids.filter((_vmid, index) => verdicts[index]);
}

/**
 * Checks each version of the claim back to `ranAt`. There is usually only one, but a start or an arrival just before
 * the freeze rewrites the claim too.
 */
async function isProven(
  vmid: number,
  latest: KeyValue | undefined,
  { node, ranAt, revision, readPast }: OwnershipEvidence,
): Promise<boolean> {
  let validUntil = revision;
  let newerVersions = 0;
  for (let claim = latest; claim; claim = await readPast(claimKey(vmid), validUntil)) {
    const owner = parseClaim(claim);
    const written = toNumber(claim.mod_revision);
    if (written <= ranAt) {
      // An arrival that is followed by a start has created a process after the former owner's time.
      if (owner.node === node || newerVersions > 1) return true;
      // The target of a migration has a process before it owns the guest. Only the handover lets that process run.
      const isMigrating = async (at: number) =>
        /^lock: migrate$/m.test(decode((await readPast(configKey(owner.type, owner.node, vmid), at))?.value));
      return (await isMigrating(validUntil)) || isMigrating(ranAt);
    }
    if (owner.node !== node) return false;
    validUntil = written - 1;
    newerVersions++;
  }
  return false;
}
