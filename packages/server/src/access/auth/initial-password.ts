/**
 * Tracks the initial password of admin@pve, which is written to a file on first start and is valid until it
 * is changed.
 */
import { rm } from 'node:fs/promises';
import type { ConfigStore } from '../../config-store/store.ts';
import { readTextIfPresent } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import { readShadow } from '../access-documents.ts';
import { adminUser } from '../initialize.ts';
import { splitUserId } from '../realms/realm.ts';
import { verifyPassword } from './password.ts';

/** Cached result of the last check, with its inputs. Password verification is deliberately slow. */
let lastCheck: { readonly password: string; readonly hash: string; readonly same: boolean } | undefined;

/**
 * Returns whether admin@pve still has the initial password. If not, deletes the file so that users do not try
 * the outdated password.
 */
export async function hasInitialPassword(store: ConfigStore, paths: DataPaths): Promise<boolean> {
  const password = readTextIfPresent(paths.initialPassword)?.trim();
  if (password === undefined) return false;
  const hash = readShadow(store).get(splitUserId(adminUser).name);
  if (hash !== undefined && (lastCheck?.password !== password || lastCheck.hash !== hash))
    lastCheck = { password, hash, same: await verifyPassword(password, hash) };
  const same = hash !== undefined && lastCheck?.same === true;
  if (!same) await rm(paths.initialPassword, { force: true });
  return same;
}
