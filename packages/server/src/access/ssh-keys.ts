/** The SSH public keys that users save for their new guests. They grant no access to a node. */
import { createHash } from 'node:crypto';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { requireSshKeys, sshKeyParts } from '@ryokan/api/schema/ssh-keys.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { editAccess, parseSavedKeys, sshKeysCfg } from './access-documents.ts';
import { authorizeManageSubject } from './delegation.ts';
import { splitTokenId } from './user-config.ts';
import { requireUser } from './users.ts';

/** All users share one document, and each of them can add to it. */
const maxKiBPerUser = 16;
const parameter = 'ssh-public-keys';
const invalid = (problem: Text) => new ParameterError({ [parameter]: problem });

/** Returns the `authorized_keys` lines of a user, or of the owner of an API token. */
export const savedSshKeys = (store: Pick<ConfigStore, 'get'>, id: string): string[] =>
  parseSavedKeys(store.get(sshKeysCfg)?.text ?? '').get(splitTokenId(id)?.user ?? id) ?? [];

export function sshKeyFingerprint(line: string): string {
  const digest = createHash('sha256').update(sshKeyParts(line).data, 'base64').digest('base64');
  return `SHA256:${digest.replace(/={1,2}$/, '')}`;
}

/** Saves the keys in `text`. A key that is already saved gets the new comment and options. */
export async function addSshKeys(
  store: ConfigStore,
  user: string,
  text: string,
  author: string,
): Promise<void> {
  const added = requireSshKeys(parameter, text);
  if (added.length === 0) throw invalid(msg`[sshKeys.empty] enter at least one public key`);
  await editKeys(store, user, author, (saved) => {
    const keys = [...new Map([...saved, ...added].map((line) => [sshKeyFingerprint(line), line])).values()];
    if (Buffer.byteLength(keys.join('')) <= maxKiBPerUser * 1024) return keys;
    throw invalid(
      msg`[sshKeys.tooMany] an account can hold ${maxKiBPerUser} KiB of keys; remove unused keys first`,
    );
  });
}

export function removeSshKey(
  store: ConfigStore,
  user: string,
  fingerprint: string,
  author: string,
): Promise<void> {
  return editKeys(store, user, author, (saved) => {
    const kept = saved.filter((line) => sshKeyFingerprint(line) !== fingerprint);
    if (kept.length < saved.length) return kept;
    throw new RyokanError('not-found', msg`[sshKeys.missing] user '${user}' has no SSH key ${fingerprint}`);
  });
}

function editKeys(
  store: ConfigStore,
  user: string,
  author: string,
  edit: (saved: readonly string[]) => string[],
): Promise<void> {
  return editAccess(store, author, ({ config, before, sshKeys }) => {
    requireUser(config, user);
    // A saved key grants access to the guests that the user creates later.
    if (author !== user) authorizeManageSubject(before, author, user);
    sshKeys.set(user, edit(sshKeys.get(user) ?? []));
  });
}
