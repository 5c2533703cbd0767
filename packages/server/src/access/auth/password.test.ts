import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { hashPassword, verifyPassword } from './password.ts';

/** Calls the host's crypt(3) directly, as an independent implementation of `$7$`. */
function systemCrypt(password: string, setting: string): string {
  return execFileSync('/usr/bin/perl', ['-e', 'print crypt($ARGV[0], $ARGV[1])', password, setting], {
    encoding: 'utf8',
  });
}

// These tests deliberately use the real hashing cost, which can take seconds on a busy machine.
describe('password hashes', { timeout: 60_000 }, () => {
  it('produces the same hash as crypt(3) for the same setting', async () => {
    const hash = await hashPassword('Grüße aus 東京');
    expect(hash).toMatch(/^\$7\$D6\.\.\.\.1\.\.\.\.[./0-9A-Za-z]{22}\$[./0-9A-Za-z]{43}$/);
    expect(systemCrypt('Grüße aus 東京', hash)).toBe(hash);
    expect(await verifyPassword('Grüße aus 東京', hash)).toBe(true);
    expect(await verifyPassword('Grüsse aus 東京', hash)).toBe(false);
  });

  it('produces a different hash each time for the same password', async () => {
    expect(await hashPassword('same')).not.toBe(await hashPassword('same'));
  });

  it('verifies the published scrypt test vector', async () => {
    const hash = '$7$C6..../....SodiumChloride$kBGj9fHznVYFQMEn/qDCfrDevf9YDtcDdKvEqHJLV8D';
    expect(await verifyPassword('pleaseletmein', hash)).toBe(true);
    expect(await verifyPassword('pleaseletmeIn', hash)).toBe(false);
    expect(await verifyPassword('', hash)).toBe(false);
  });

  it.each([
    ['$7$short$x', 'damaged'],
    ['$7$Z6..../....salt$x', 'unreasonable'],
    ['$7$C6...zzzzzsalt$x', 'unreasonable'],
  ])('throws for the hash %j', async (hash, problem) => {
    await expect(verifyPassword('x', hash)).rejects.toThrow(problem);
  });

  it('rejects a password that contains NUL, because crypt(3) would truncate the password', async () => {
    expect(await verifyPassword('secret\0more', systemCrypt('secret', '$5$saltstring'))).toBe(false);
  });
});
