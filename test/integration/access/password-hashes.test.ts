/** Verifies imported password hashes, which needs the built native helper. */
import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { verifyPassword } from '../../../packages/server/src/access/auth/password.ts';

/** Creates a hash with the host's crypt(3), independently of the code under test. */
function systemCrypt(password: string, setting: string): string {
  return execFileSync('/usr/bin/perl', ['-e', 'print crypt($ARGV[0], $ARGV[1])', password, setting], {
    encoding: 'utf8',
  });
}

describe('imported password hashes', () => {
  it.each([
    ['sha256-crypt', systemCrypt('pleaseletmein', '$5$saltstring')],
    ['sha256-crypt with rounds', systemCrypt('pleaseletmein', '$5$rounds=1400$anothersalt')],
    ['sha512-crypt', systemCrypt('pleaseletmein', '$6$saltstring')],
    ['yescrypt', systemCrypt('pleaseletmein', '$y$j9T$abcdefghijklmnop')],
    ['bcrypt', systemCrypt('pleaseletmein', '$2b$05$abcdefghijklmnopqrstuu')],
  ])('verifies a hash created elsewhere: %s', async (_, hash) => {
    expect(await verifyPassword('pleaseletmein', hash)).toBe(true);
    expect(await verifyPassword('pleaseletmeIn', hash)).toBe(false);
    expect(await verifyPassword('', hash)).toBe(false);
  });

  it('handles newlines and colons in a password', async () => {
    const password = 'a:b\nc$d\n';
    const hash = systemCrypt(password, '$5$saltstring');
    expect(await verifyPassword(password, hash)).toBe(true);
    expect(await verifyPassword('a:b', hash)).toBe(false);
  });

  it.each(['', 'x', '*', '!', '!$5$salt$abc', '$5$', '$$', '*0', '$nonsense$x$y', 'plain'])(
    'matches no password against the invalid hash %j',
    async (hash) => {
      expect(await verifyPassword('', hash)).toBe(false);
      expect(await verifyPassword(hash, hash)).toBe(false);
    },
  );
});
