/** Hashes passwords for use inside guests. */
import { run } from './process/exec.ts';

/**
 * Returns the SHA-256 crypt(3) hash (`$5$salt$hash`), which every libc supports. The password must be a
 * single line.
 */
export async function cryptPassword(password: string): Promise<string> {
  // Pass the password on stdin, because any local user can read command-line arguments.
  const { stdout } = await run('openssl', ['passwd', '-5', '-stdin'], { input: `${password}\n` });
  return stdout.trim();
}
