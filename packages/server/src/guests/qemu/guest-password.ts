/** Hashes the password of the cloud-init user, so that only the hash is stored in the config. */
import { cryptPassword } from '../../host/crypt-password.ts';

/** Matches a value that is already a crypt(3) hash, such as `$5$salt$hash`. */
const hashed = /^\$(?:[156]|2[ay])(?:\$.+){2}/;

/**
 * Replaces `cipassword` with its SHA-256 crypt hash. Windows guests are skipped because cloudbase-init needs
 * the plaintext.
 */
export async function hashGuestPassword(
  values: Record<string, string>,
  ostype = values.ostype,
): Promise<void> {
  const { cipassword } = values;
  if (!cipassword || hashed.test(cipassword) || /^w/.test(ostype ?? '')) return;
  values.cipassword = await cryptPassword(cipassword);
}
