/**
 * Carries the SSH key that `ryokan launch` has created through the loss of the system disk, because it may be the only
 * login to a guest. Keys that the user has created are not copied.
 */
import { createHash } from 'node:crypto';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readDirOrEmpty } from '../../../host/files.ts';
import { ignoreMissing } from '../../../storage/datastore/damage.ts';

/** The command line finds the keys by these names, in commands/everyday/ssh-keys.ts. */
const keyName = /^ryokan(\.restored-[0-9a-f]{8})?$/;
const savedFolder = 'machine/ssh';

const sshFolder = (): string => join(process.env.HOME ?? '/root', '.ssh');
const keysIn = (folder: string): string[] => readDirOrEmpty(folder).filter((name) => keyName.test(name));
const readIfPresent = (path: string) => readFile(path).catch(ignoreMissing);

/** Copies a private key and its public key. Never replaces a file. */
async function copyKey(source: string, target: string): Promise<void> {
  for (const suffix of ['', '.pub']) {
    const data = await readIfPresent(source + suffix);
    if (data && !(await readIfPresent(target + suffix)))
      await writeFile(target + suffix, data, { flag: 'wx', mode: 0o600 });
  }
}

/** Adds the keys to the files in `staging`, which become the encrypted copy of the node. */
export async function saveLoginKeys(staging: string): Promise<void> {
  for (const name of keysIn(sshFolder())) {
    await mkdir(join(staging, savedFolder), { recursive: true, mode: 0o700 });
    await copyKey(join(sshFolder(), name), join(staging, savedFolder, name));
  }
}

/** Moves the keys from a restored data folder to ~/.ssh, and returns their paths. A key whose name is taken gets another. */
export async function restoreLoginKeys(dataFolder: string): Promise<string[]> {
  const saved = join(dataFolder, savedFolder);
  const restored: string[] = [];
  for (const name of keysIn(saved)) {
    await mkdir(sshFolder(), { recursive: true, mode: 0o700 });
    const key = await readFile(join(saved, name));
    const original = join(sshFolder(), name);
    const present = await readIfPresent(original);
    const isTaken = present ? !present.equals(key) : (await readIfPresent(`${original}.pub`)) !== undefined;
    const id = createHash('sha256').update(key).digest('hex').slice(0, 8);
    const target = isTaken ? join(sshFolder(), `ryokan.restored-${id}`) : original;
    await copyKey(join(saved, name), target);
    restored.push(target);
  }
  await rm(saved, { recursive: true, force: true });
  return restored;
}
