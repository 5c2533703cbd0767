/** A throwaway OpenPGP key for signing indexes in tests. */
import { mkdir } from 'node:fs/promises';
import { run } from '../../../packages/server/src/host/process/exec.ts';

export interface SigningKey {
  /** Writes a detached signature of `file` to `output`. */
  sign(file: string, output: string): Promise<void>;
  /** Writes `file` with an inline signature to `output`. */
  signInline(file: string, output: string): Promise<void>;
  /** Writes the public key to `output`, as a keyring for gpgv or as text. */
  export(output: string, isArmored?: boolean): Promise<void>;
}

/** Generates a key without a passphrase. `home` is the gpg home directory and must not exist yet. */
export async function makeSigningKey(home: string): Promise<SigningKey> {
  await mkdir(home, { mode: 0o700 });
  const gpg = async (...args: string[]) => {
    await run('gpg', ['--homedir', home, '--batch', '--yes', ...args]);
    // Stop gpg-agent, which would otherwise keep running.
    await run('gpgconf', ['--homedir', home, '--kill', 'all']);
  };
  await gpg('--passphrase', '', '--quick-generate-key', 'test@example.com', 'ed25519', 'sign');
  return {
    sign: (file, output) => gpg('--armor', '--output', output, '--detach-sign', file),
    signInline: (file, output) => gpg('--output', output, '--clearsign', file),
    export: (output, isArmored) =>
      gpg(isArmored ? '--armor' : '--no-armor', '--output', output, '--export', 'test@example.com'),
  };
}
