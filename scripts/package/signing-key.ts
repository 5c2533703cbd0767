/** The OpenPGP key that signs the apt repository and the checksums of a release. It is used in a temporary keyring, never in the user's own. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { createScratchFolder, removeScratchFolder } from './scratch-folder.ts';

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

  async fingerprint(): Promise<string> {
    return /^fpr:+(\w+)/m.exec(await this.#gpg('--with-colons', '--list-secret-keys'))?.[1] ?? '';
  }

  async close(): Promise<void> {
    await run('gpgconf', ['--homedir', this.#home, '--kill', 'gpg-agent']);
    removeScratchFolder(this.#home);
  }

  async #gpg(...args: string[]): Promise<string> {
    return (await run('gpg', ['--homedir', this.#home, '--batch', '--yes', ...args])).stdout;
  }
}
