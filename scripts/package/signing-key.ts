/** The OpenPGP key that signs the apt repository and the checksums of a release. It is used in a temporary keyring, never in the user's own. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';
import { createScratchFolder, removeScratchFolder } from './scratch-folder.ts';

/** Returns the rows of one type from GnuPG's colon listing, which its file doc/DETAILS describes. */
const rowsOf = (listing: string, type: RegExp): string[][] =>
  listing
    .split('\n')
    .map((line) => line.split(':'))
    .filter(([name = '']) => type.test(name));

export class SigningKey {
  readonly #home = createScratchFolder(join(tmpdir(), 'ryokan-gpg-'));

  /** Loads the secret key from `file`. Without a file, uses the default key and creates it if it is missing. */
  static async open(file: string | undefined): Promise<SigningKey> {
    const config = process.env.XDG_CONFIG_HOME || join(homedir(), '.config');
    const path = resolve(file ?? join(config, 'ryokan', 'archive-key.asc'));
    const key = new SigningKey();
    try {
      if (file === undefined && !existsSync(path)) await key.#generate(path);
      else await key.#gpg('--import', path);
      if (!(await key.#gpg('--list-secret-keys')))
        throw new Problem(`${path} has no secret key; export one with 'gpg --armor --export-secret-keys'`);
      await key.#assertCanSign(path);
      return key;
    } catch (error) {
      await key.close();
      throw error;
    }
  }

  async #generate(path: string): Promise<void> {
    await this.#gpg(
      '--passphrase',
      '',
      '--quick-generate-key',
      'Ryokan apt repository',
      'ed25519',
      'sign',
      'never',
    );
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, await this.#gpg('--armor', '--export-secret-keys'), { mode: 0o600, flag: 'wx' });
    note(`created the signing key ${path}; keep it, because later versions must be signed with the same key`);
  }

  /** The first real signature comes only at the end of a long build. */
  async #assertCanSign(path: string): Promise<void> {
    await this.fingerprint().catch((error: unknown) => {
      if (!(error instanceof ExecError)) throw error;
      throw new Problem(
        `the key ${path} cannot sign; it must not have expired or have a passphrase (${error.message})`,
      );
    });
    const keys = rowsOf(await this.#gpg('--with-colons', '--list-keys'), /^[ps]ub$/);
    const expiries = keys.filter((row) => row[11]?.match(/[sc]/)).map((row) => Number(row[6]) * 1000);
    const expiryMs = Math.min(...expiries.filter((ms) => ms > Date.now()));
    if (Number.isFinite(expiryMs))
      note(
        `the signing key expires on ${new Date(expiryMs).toISOString().slice(0, 10)}; ` +
          'nodes get updates after that only if they have installed a version with the extended key',
      );
  }

  /** Returns true if the public keyring `file` has the key or subkey that signs, whatever its expiry date and names. */
  async isInKeyring(file: string): Promise<boolean> {
    const signer = await this.fingerprint();
    return rowsOf(await this.#gpg('--with-colons', '--show-keys', file), /^fpr$/).some(
      (row) => row[9] === signer,
    );
  }

  /** Writes the public key in binary form, as apt expects of a .gpg file. */
  async exportPublicKey(path: string): Promise<void> {
    mkdirSync(dirname(path), { recursive: true });
    await this.#gpg('--output', path, '--export');
  }

  async clearSign(input: string, output: string): Promise<void> {
    await this.#gpg('--digest-algo', 'SHA512', '--output', output, '--clearsign', input);
  }

  async signDetached(input: string, output: string): Promise<void> {
    await this.#gpg('--digest-algo', 'SHA512', '--armor', '--output', output, '--detach-sign', input);
  }

  /** Creates a trial signature, and returns the fingerprint of the key or subkey that signed. gpgv prints the same one. */
  async fingerprint(): Promise<string> {
    const output = await this.#gpg(
      '--status-fd',
      '1',
      '--armor',
      '--output',
      '-',
      '--detach-sign',
      '/dev/null',
    );
    return /SIG_CREATED .* (\w+)$/m.exec(output)?.[1] ?? '';
  }

  async close(): Promise<void> {
    await run('gpgconf', ['--homedir', this.#home, '--kill', 'gpg-agent']);
    removeScratchFolder(this.#home);
  }

  async #gpg(...args: string[]): Promise<string> {
    return (
      await run('gpg', ['--homedir', this.#home, '--batch', '--yes', '--pinentry-mode', 'loopback', ...args])
    ).stdout;
  }
}
