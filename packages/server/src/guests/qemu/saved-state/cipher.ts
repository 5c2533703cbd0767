/**
 * Encrypts the saved state of a VM with an encrypted disk, because its memory holds data of that disk. The volume has a
 * header and then QEMU's stream in AES-256-CTR. Like the disk itself, the state is not authenticated.
 *
 * The header has a magic string (8 bytes), the VMID whose disk key was used (4), a random salt (20) and a check value
 * for the key (16). Any other volume holds a plain stream, which starts with `QEVM`.
 */
import { createCipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { everyNodeHas } from '../../../cluster/features.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { guestOwner, guestPath } from '../../core/guest-store.ts';

const magic = Buffer.from('RYOKANS1');
const saltedBytes = 32;
export const stateHeaderBytes = saltedBytes + 16;

export interface StateCipher {
  readonly header: Buffer;
  /** Encrypts or decrypts the next part of the stream. */
  apply(data: Buffer): Buffer;
}

/** Returns undefined if the VM has no encrypted disk, or if a node of the cluster could not load the state. */
export async function newStateCipher(
  { store, storage }: Pick<GuestServices, 'store' | 'storage'>,
  vmid: number,
): Promise<StateCipher | undefined> {
  const owner = guestOwner(store, vmid);
  const config = owner && store.get(guestPath(owner.type, owner.node, vmid))?.text;
  if (!/^\w+: \S+\.luks(?:,|$)/m.test(config ?? '')) return undefined;
  const members = readMembers(store);
  if (members && !everyNodeHas(members, 'encrypted-state')) return undefined;
  const salted = randomBytes(saltedBytes);
  magic.copy(salted);
  salted.writeUInt32BE(vmid, magic.length);
  return cipherFor(await storage.diskKey(vmid), salted);
}

/** Returns the cipher for a volume that starts with `header`, or undefined if its state is not encrypted. */
export async function stateCipherOf(
  { storage }: Pick<GuestServices, 'storage'>,
  header: Buffer,
): Promise<StateCipher | undefined> {
  if (!header.subarray(0, magic.length).equals(magic)) return undefined;
  const cipher = cipherFor(
    await storage.diskKey(header.readUInt32BE(magic.length)),
    header.subarray(0, saltedBytes),
  );
  if (cipher.header.equals(header)) return cipher;
  throw new RyokanError(
    'failed',
    msg`[qemu.stateForeignKey] it is encrypted with a key that this cluster does not have`,
  );
}

function cipherFor(diskKey: string, salted: Buffer): StateCipher {
  const derived = Buffer.from(hkdfSync('sha256', diskKey, salted, 'ryokan saved state', 48));
  // Each state has its own key, so the counter can start at zero.
  const cipher = createCipheriv('aes-256-ctr', derived.subarray(0, 32), Buffer.alloc(16));
  return { header: Buffer.concat([salted, derived.subarray(32)]), apply: (data) => cipher.update(data) };
}
