/**
 * Implements OpenID login. The browser is redirected to the provider and returns to this server's root URL,
 * which is the redirect URL known to the provider. The pending login is stored only in this tab, so an
 * attacker cannot inject a login of their own (login CSRF).
 */
import { openidAuthUrl, openidLogin } from '@ryokan/api/methods/access/access-openid.ts';
import { loginClient, startBrowserSession } from './session.ts';

const storageKey = 'ryokan.openid';

interface PendingLogin {
  readonly state: string;
  /** Path to navigate to after login. */
  readonly next: string;
}

export interface OpenIdResponse extends PendingLogin {
  readonly code: string;
  /** Error reported by the provider. */
  readonly error: string;
}

/** Redirects the browser to the realm's OpenID provider. */
export async function beginOpenIdLogin(realm: string, next: string): Promise<void> {
  const url = await loginClient.call(openidAuthUrl, { realm, 'redirect-url': location.origin });
  const state = new URL(url).searchParams.get('state') ?? '';
  sessionStorage.setItem(storageKey, JSON.stringify({ state, next } satisfies PendingLogin));
  location.assign(url);
}

let providerResponse: OpenIdResponse | undefined;

/**
 * Extracts the provider's response from the URL and replaces the URL with that of the login page. Must be
 * called before the router reads the URL.
 */
export function receiveOpenIdResponse(): void {
  const search = new URLSearchParams(location.search);
  const state = search.get('state');
  if (location.pathname !== '/' || state === null) return;
  const pendingLogin = takePendingLogin();
  if (pendingLogin?.state !== state) return;
  const error = [search.get('error'), search.get('error_description')].filter(Boolean).join(': ');
  providerResponse = { ...pendingLogin, code: search.get('code') ?? '', error };
  const next = pendingLogin.next === '' ? '' : `?next=${encodeURIComponent(pendingLogin.next)}`;
  history.replaceState(null, '', `/login${next}`);
}

function takePendingLogin(): PendingLogin | undefined {
  try {
    return JSON.parse(sessionStorage.getItem(storageKey) ?? 'null') as PendingLogin | undefined;
  } catch {
    return undefined;
  } finally {
    sessionStorage.removeItem(storageKey);
  }
}

/** Returns and clears the provider's response that arrived with this page load. */
export function takeOpenIdResponse(): OpenIdResponse | undefined {
  const taken = providerResponse;
  providerResponse = undefined;
  return taken;
}

/** Completes the login. Throws an `ApiError` on failure, like `login`. */
export async function completeOpenIdLogin({ code, state }: OpenIdResponse): Promise<void> {
  startBrowserSession(await loginClient.call(openidLogin, { code, state, 'redirect-url': location.origin }));
}
