/** The main site's record of the sites that may read it: their invitations, tokens and permissions. */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { Method } from '@ryokan/api/method.ts';
import { partnerPair } from '@ryokan/api/methods/sites/partner.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { nowSeconds, type Partner, requirePartner, sha256Hex } from './documents.ts';

const invitationSeconds = 24 * 3600;

/** No realm can begin with an underscore, so no account has such a name. */
const userSuffix = '@_site';

export const newSecret = (): string => randomBytes(24).toString('base64url');

const matches = (secret: string, hash: string | undefined): boolean =>
  hash?.length === 64 &&
  timingSafeEqual(Buffer.from(sha256Hex(secret), 'latin1'), Buffer.from(hash, 'latin1'));

/**
 * Returns the name under which a paired site acts. Throws 'unauthenticated' if the token is wrong, or if `method` is
 * not one for sites. The secret of a pairing code is valid only for pairing.
 */
export function authenticateSite(store: ConfigStore, token: string, method: Method | undefined): string {
  const [, site, secret = ''] = /^([\w-]{1,32}):([\w-]{1,64})$/.exec(token) ?? [];
  const isForSites = method && 'user' in method.permission && method.permission.user === 'site';
  const partner = isForSites && site !== undefined ? catalog.sitePartner.read(store, site) : undefined;
  const { hash: invited, expires = 0 } = partner?.invitation ?? {};
  const isValid =
    method?.id === partnerPair.id
      ? matches(secret, invited) && nowSeconds() < expires
      : matches(secret, partner?.tokenHash);
  if (isValid) return `${site}${userSuffix}`;
  throw new RyokanError('unauthenticated', 'invalid token of a site');
}

/** Returns the site that makes a call. Throws 'forbidden' for any other caller. */
export function siteOfUser(user: string): string {
  if (user.endsWith(userSuffix)) return user.slice(0, -userSuffix.length);
  throw new RyokanError(
    'forbidden',
    msg`[site.onlyForSites] Permission check failed (only for paired sites)`,
  );
}

/** Omitted fields keep their values. */
export interface Grant {
  readonly storages?: readonly string[] | undefined;
  readonly withoutAnswer?: Partner['withoutAnswer'];
  readonly allowsSwitch?: boolean | undefined;
  /** The uids of the only guests that the access covers, or false for all guests. */
  readonly failback?: readonly string[] | false | undefined;
}

function withGrant(partner: Partner, grant: Grant): Partner {
  const {
    storages = partner.storages,
    withoutAnswer = partner.withoutAnswer,
    allowsSwitch = partner.allowsSwitch,
    failback = partner.failback,
  } = grant;
  // Without `withoutAnswer`, the site's reports are ignored, so it can no longer lock guests.
  if (grant.storages?.length === 0)
    return { ...partner, storages, withoutAnswer: undefined, allowsSwitch: false, failback: undefined };
  if (storages.length > 0 && withoutAnswer === undefined)
    throw new ParameterError({
      'without-answer': msg`[site.chooseWithoutAnswer] choose what a booting node does if the second site does not respond: 'start' the guests, which may then run twice, or 'wait'`,
    });
  return { ...partner, storages, withoutAnswer, allowsSwitch, failback: failback || undefined };
}

/**
 * Returns the token for the pairing code. The token of an earlier pairing stays valid until the code is used, except in a
 * failback, because that site has been lost or attacked since.
 */
export async function invitePartner(
  store: ConfigStore,
  site: string,
  grant: Grant,
  author: string,
): Promise<{ readonly token: string; readonly expires: number }> {
  const secret = newSecret();
  const invitation = { hash: sha256Hex(secret), expires: nowSeconds() + invitationSeconds };
  await catalog.sitePartner.update(
    store,
    [site],
    (partner = { storages: [], allowsSwitch: false }) => ({
      ...withGrant(partner, grant),
      invitation,
      ...(grant.failback && { tokenHash: undefined }),
    }),
    { author },
  );
  await dropUnusedReport(store, site, author);
  return { token: `${site}:${secret}`, expires: invitation.expires };
}

export async function changeGrant(
  store: ConfigStore,
  site: string,
  grant: Grant,
  author: string,
): Promise<void> {
  const edit = (partner = requirePartner(store, site)) => withGrant(partner, grant);
  await catalog.sitePartner.update(store, [site], edit, { author });
  await dropUnusedReport(store, site, author);
}

/** A report that the site can no longer replace would delay starts after every boot. Locked guests stay locked. */
async function dropUnusedReport(store: ConfigStore, site: string, author: string): Promise<void> {
  const path = catalog.siteReport.path(site);
  if (requirePartner(store, site).withoutAnswer === undefined && store.get(path))
    await store.commit([], [{ path, text: null }], { author });
}

/** Replaces the invitation with the site's own token. Of two concurrent requests, only one succeeds. */
export async function redeemInvitation(
  store: ConfigStore,
  site: string,
  tokenHash: string,
  author: string,
): Promise<void> {
  const edit = ({ invitation, ...partner } = requirePartner(store, site)) => {
    if (!invitation) throw new RyokanError('unauthenticated', 'the pairing code has been used');
    return { ...partner, tokenHash };
  };
  await catalog.sitePartner.update(store, [site], edit, { author });
}

/** Guests that are locked stay locked. */
export async function removePartner(store: ConfigStore, site: string, author: string): Promise<void> {
  const paths = [catalog.sitePartner.path(site), catalog.siteReport.path(site)];
  const writes = paths.filter((path) => store.get(path)).map((path) => ({ path, text: null }));
  if (writes.length > 0) await store.commit([], writes, { author });
}
