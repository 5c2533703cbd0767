/**
 * Implements OpenID login. The browser is redirected to the provider and returns to this server's root URL,
 * which is the redirect URL known to the provider. The pending login is stored only in this tab, so an
 * attacker cannot inject a login of their own (login CSRF).
 */
import { openidAuthUrl, openidLogin } from '@ryokan/api/methods/access/access-openid.ts';
import { enter, loginClient } from './session.ts';

const storageKey = 'ryokan.openid';

interface Begun {
  readonly state: string;
  /** Path to navigate to after login. */
  readonly next: string;
}

export interface OpenIdAnswer extends Begun {
  readonly code: string;
  /** Error reported by the provider. */
  readonly error: string;
}

/** Redirects the browser to the realm's OpenID provider. */
export async function beginOpenIdLogin(realm: string, next: string): Promise<void> {
  const url = await loginClient.call(openidAuthUrl, { realm, 'redirect-url': location.origin });
  const state = new URL(url).searchParams.get('state') ?? '';
  sessionStorage.setItem(storageKey, JSON.stringify({ state, next } satisfies Begun));
  location.assign(url);
}

let answer: OpenIdAnswer | undefined;

/**
 * Extracts the provider's response from the URL and replaces the URL with that of the login page. Must be
 * called before the router reads the URL.
 */
export function receiveOpenIdAnswer(): void {
  const search = new URLSearchParams(location.search);
  const state = search.get('state');
  if (location.pathname !== '/' || state === null) return;
  const begun = takeBegun();
  if (begun?.state !== state) return;
  answer = { ...begun, code: search.get('code') ?? '', error: search.get('error') ?? '' };
  const next = begun.next === '' ? '' : `?next=${encodeURIComponent(begun.next)}`;
  history.replaceState(null, '', `/login${next}`);
}

function takeBegun(): Begun | undefined {
  try {
    return JSON.parse(sessionStorage.getItem(storageKey) ?? 'null') as Begun | undefined;
  } catch {
    return undefined;
  } finally {
    sessionStorage.removeItem(storageKey);
  }
}

/** Returns and clears the provider's response that arrived with this page load. */
export function takeOpenIdAnswer(): OpenIdAnswer | undefined {
  const taken = answer;
  answer = undefined;
  return taken;
}

/** Completes the login. Throws an `ApiError` on failure, like `login`. */
export async function completeOpenIdLogin({ code, state }: OpenIdAnswer): Promise<void> {
  enter(await loginClient.call(openidLogin, { code, state, 'redirect-url': location.origin }));
}
