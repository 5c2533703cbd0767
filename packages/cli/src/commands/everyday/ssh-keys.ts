/** The SSH keys with which the person at the terminal logs in to guests. */
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { LocalError } from '../../errors.ts';
import type { System } from '../../system.ts';

const standardNames = ['id_ed25519', 'id_ecdsa', 'id_rsa'];

/** Path of the key that a launch creates for a user who has none on this machine. */
export const generatedKeyPath = ({ env }: System): string => `${env.HOME ?? '/root'}/.ssh/ryokan`;

function homeOfUser(system: System): string {
  const { HOME = '/root', SUDO_USER } = system.env;
  const accounts = system.readText('/etc/passwd')?.split('\n') ?? [];
  return accounts.find((line) => SUDO_USER && line.startsWith(`${SUDO_USER}:`))?.split(':')[5] ?? HOME;
}

function readPublicKey(system: System, path: string): string | undefined {
  try {
    return system.readText(`${path}.pub`)?.trim();
  } catch {
    // Root cannot read a home directory on NFS with root_squash.
    return undefined;
  }
}

export interface LocalKey {
  /** Path of the private key. */
  readonly path: string;
  readonly publicKey: string;
  /** False if only the public key was copied to this machine. */
  readonly hasPrivateKey: boolean;
}

/** Returns the keys of the user, who may have called sudo, followed by the generated key. */
export function localKeys(system: System): LocalKey[] {
  const home = homeOfUser(system);
  return [...standardNames.map((name) => `${home}/.ssh/${name}`), generatedKeyPath(system)].flatMap(
    (path) => {
      const publicKey = readPublicKey(system, path);
      return publicKey ? [{ path, publicKey, hasPrivateKey: existsSync(path) }] : [];
    },
  );
}

/** Returns the generated keys that `restore-node` has brought back under another name, because theirs was taken. */
function restoredKeys(system: System): string[] {
  const folder = dirname(generatedKeyPath(system));
  try {
    return readdirSync(folder)
      .filter((name) => /^ryokan\.restored-[0-9a-f]{8}$/.test(name))
      .map((name) => `${folder}/${name}`);
  } catch {
    return [];
  }
}

/** Returns the private keys to pass to ssh. It ignores its default keys once it is given one, so they are listed too. */
export function identityFiles(system: System): string[] {
  const defaults = standardNames
    .map((name) => `${system.env.HOME ?? '/root'}/.ssh/${name}`)
    .filter((path) => readPublicKey(system, path));
  return [
    ...new Set([...localKeys(system).map(({ path }) => path), ...defaults, ...restoredKeys(system)]),
  ].filter((path) => existsSync(path));
}

export async function generateKey(path: string): Promise<void> {
  const { spawnSync } = await import('node:child_process');
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  // Without input, ssh-keygen does not overwrite an existing key.
  const { status } = spawnSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', path], {
    stdio: 'ignore',
  });
  if (status !== 0)
    throw new LocalError(`the SSH key ${path} could not be created. Specify one with --ssh-public-keys FILE`);
}
