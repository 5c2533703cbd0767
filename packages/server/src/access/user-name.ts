/** Converts names from external sources (directories, OpenID providers) to user and group IDs. */
import { checkFormat } from '@ryokan/api/schema/formats.ts';
import { msg, type Text } from '@ryokan/api/text.ts';

/** Same limit as in the parameters of /access/users. */
const maxUserIdLength = 64;

/**
 * Returns the ID `name@realm`, or the reason why the name is invalid. In user.cfg, colons and commas are
 * separators, a leading `@` marks a group and `!` marks a token. This check is stricter about control
 * characters than the user ID format.
 */
export function userIdOf(name: string, realm: string): { readonly id: string } | { readonly problem: Text } {
  if (name === '') return { problem: msg('access.nameEmpty')`the name is empty` };
  if (/[\s\p{C}:/,;!]/u.test(name))
    return { problem: msg('access.nameCharacters')`characters that a user name cannot have` };
  if (name.startsWith('@')) return { problem: msg('access.nameStart')`the name starts with '@'` };
  const id = `${name}@${realm}`;
  if (id.length > maxUserIdLength)
    return {
      problem: msg(
        'access.nameLong',
      )`the name is too long (at most ${maxUserIdLength} characters with the realm)`,
    };
  return checkFormat('pve-userid', id) === undefined
    ? { id }
    : { problem: msg('access.nameInvalid')`invalid format` };
}

/** Returns the group ID `name-realm`, or undefined if the name does not form a valid ID. */
export function groupIdOf(name: string, realm: string): string | undefined {
  const id = `${name}-${realm}`;
  return name !== '' && id.length <= 128 && checkFormat('pve-groupid', id) === undefined ? id : undefined;
}

/** Sanitizes an untrusted name for logging by replacing control characters and truncating it. */
export const sanitizeNameForLog = (name: string): string => name.replace(/[\p{C}]/gu, '?').slice(0, 80);
