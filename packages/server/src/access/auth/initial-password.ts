/** The password of admin@pve that the first start wrote into a file: valid until it is changed. */
import { rm } from 'node:fs/promises';
import type { ConfigStore } from '../../config-store/store.ts';
import { readTextIfPresent } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import { readShadow } from '../access-documents.ts';
import { adminUser } from '../initialize.ts';
import { splitUserId } from '../realms/realm.ts';
import { verifyPassword } from './password.ts';

/** The last answer with what it was about: a check of a password is slow by intention. */
let last: { readonly password: string; readonly hash: string; readonly same: boolean } | undefined;

/** Whether admin@pve still has it. When not, the file goes: nobody should try what it says. */
export async function hasInitialPassword(store: ConfigStore, paths: DataPaths): Promise<boolean> {
  const password = readTextIfPresent(paths.initialPassword)?.trim();
  if (password === undefined) return false;
  const hash = readShadow(store).get(splitUserId(adminUser).name);
  if (hash !== undefined && (last?.password !== password || last.hash !== hash))
    last = { password, hash, same: await verifyPassword(password, hash) };
  const same = hash !== undefined && last?.same === true;
  if (!same) await rm(paths.initialPassword, { force: true });
  return same;
}
