/**
 * Maps OpenID claims to a local user. Derives the name, creates the user on first login and updates group
 * memberships.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { checkFormat } from '@ryokan/api/schema/formats.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { editAccess } from '../../access-documents.ts';
import { newUser, type UserConfig } from '../../user-config.ts';
import { groupOf, sanitizeNameForLog, userIdOf } from '../../user-name.ts';
import type { Claims } from './claims.ts';
import type { OpenIdSettings } from './settings.ts';

export interface ClaimedUser {
  readonly user: string;
  /** Describes which groups were skipped and why, for logging. */
  readonly warnings: readonly string[];
}

/**
 * Returns the user that the claims identify and updates their groups. Creates the user on first login if the
 * realm allows it. Throws RyokanError 'forbidden' if the user does not exist and cannot be created.
 */
export async function userOfClaims(
  store: ConfigStore,
  settings: OpenIdSettings,
  claims: Claims,
): Promise<ClaimedUser> {
  const user = claimedId(settings, claims);
  // The provider decides about the groups, even those of the last administrator.
  return editAccess(
    store,
    user,
    ({ config }) => {
      if (!config.users.has(user)) createUser(config, settings, user, claims);
      return { user, warnings: setGroups(config, settings, user, claims) };
    },
    { recordsFact: true },
  );
}

function claimedId({ realm, usernameClaim }: OpenIdSettings, claims: Claims): string {
  const name = claims.text(usernameClaim);
  if (name === undefined) {
    throw forbiddenError(
      realm,
      msg`[access.claimMissing] the provider does not give the claim '${usernameClaim}'; check username-claim and scopes`,
    );
  }
  if (usernameClaim === 'email' && claims.flag('email_verified') === false) {
    throw forbiddenError(
      realm,
      msg`[access.emailUnverified] the provider has not verified this email address`,
    );
  }
  const named = userIdOf(name, realm);
  if ('id' in named) return named.id;
  throw forbiddenError(
    realm,
    msg`[access.openIdNameInvalid] '${sanitizeNameForLog(name)}' is not a valid user name: ${named.problem}`,
  );
}

function createUser(config: UserConfig, settings: OpenIdSettings, user: string, claims: Claims): void {
  const { realm, autocreate, autocreateLimit } = settings;
  if (!autocreate)
    throw forbiddenError(
      realm,
      msg`[access.openIdUnknownUser] user '${user}' does not exist; ask an administrator to add it`,
    );
  const count = [...config.users.keys()].filter((id) => id.endsWith(`@${realm}`)).length;
  if (count >= autocreateLimit) {
    throw forbiddenError(
      realm,
      msg`[access.openIdLimit] the limit of ${count} automatically created users is reached; ask an administrator to add '${user}'`,
    );
  }
  const text = (claim: string) => claims.text(claim)?.slice(0, 1024) ?? '';
  const email = text('email');
  const fields = { firstname: text('given_name'), lastname: text('family_name') };
  const isEmail = email.length <= 254 && checkFormat('email', email) === undefined;
  config.users.set(user, newUser({ ...fields, email: isEmail ? email : '' }));
}

/** Updates the user's groups from the claims. Returns warnings for skipped groups. */
function setGroups(config: UserConfig, settings: OpenIdSettings, user: string, claims: Claims): string[] {
  const { realm, groupsClaim, groupsAutocreate, groupsOverwrite } = settings;
  if (groupsClaim === undefined) return [];
  const names = claims.list(groupsClaim);
  if (!names)
    return [`the provider does not send groups in the claim '${groupsClaim}': groups stay as they are`];
  const warnings: string[] = [];
  const wanted = new Map<string, string>();
  for (const name of names) {
    // `list` returns an object or a nested list as JSON, which is not a name.
    const group = /^[[{]+["\]}]/.test(name) ? undefined : groupOf(name, realm);
    if (!group)
      warnings.push(
        `group '${sanitizeNameForLog(name)}' was skipped: characters that a group name cannot have`,
      );
    else if (config.groups.has(group.id) || groupsAutocreate) wanted.set(group.id, group.comment);
    else {
      const original = group.comment && ` for '${sanitizeNameForLog(name)}'`;
      warnings.push(`group '${group.id}'${original} was skipped: it does not exist`);
    }
  }
  if (groupsOverwrite) for (const [id, group] of config.groups) if (!wanted.has(id)) group.users.delete(user);
  for (const [id, comment] of wanted) {
    const group = config.groups.get(id);
    if (group) group.users.add(user);
    else config.groups.set(id, { users: new Set([user]), comment });
  }
  return warnings;
}

const forbiddenError = (realm: string, reason: Text): RyokanError =>
  new RyokanError('forbidden', msg`[access.realmReason] realm '${realm}': ${reason}`);
