/**
 * Manages the browser's login session. The ticket is stored in an HttpOnly cookie that the server sets. The
 * user name, CSRF token and privileges are stored in localStorage, so all tabs share one login. A missing or
 * invalid cookie is detected on the first API call, where a 401 response ends the session.
 */

import { type Client, createClient } from '@ryokan/api/client.ts';
import { needsNewLogin } from '@ryokan/api/errors.ts';
import { confirmsHeader, type ParamsOf, type ResultOf, sessionHeader } from '@ryokan/api/method.ts';
import { accessLogin, accessPassword } from '@ryokan/api/methods/access/access.ts';
import { sessionEnd, sessionRenew } from '@ryokan/api/methods/access/access-sessions.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { useSyncExternalStore } from 'react';

export interface Session {
  /** `user@realm`. */
  readonly username: string;
  readonly csrf: string;
  /**
   * Privileges by area, such as `{vms: {'VM.Allocate': 1}, …}`. They only control what the UI offers and do
   * not enforce access.
   */
  readonly cap: Readonly<Record<string, Readonly<Record<string, number>>>>;
  /** Time of the login or last renewal, in milliseconds since the epoch. */
  readonly renewed: number;
}

const storageKey = 'ryokan.session';
const renewAfterMs = 15 * 60_000;
/** Tickets expire on the server after two hours. */
const ticketLifetimeMs = 2 * 3600_000;

let current: Session | undefined = load();
const listeners = new Set<() => void>();

function load(): Session | undefined {
  if (typeof localStorage === 'undefined') return undefined;
  try {
    const session = JSON.parse(localStorage.getItem(storageKey) ?? 'null') as Session | null;
    return session && !hasExpired(session) ? session : undefined;
  } catch {
    return undefined;
  }
}

function hasExpired({ renewed }: Session): boolean {
  return Date.now() - renewed > ticketLifetimeMs;
}

function set(session: Session | undefined): void {
  current = session;
  if (session) localStorage.setItem(storageKey, JSON.stringify(session));
  else localStorage.removeItem(storageKey);
  for (const listener of listeners) listener();
}

export function session(): Session | undefined {
  return current;
}

export function useSession(): Session | undefined {
  return useSyncExternalStore((listener) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  }, session);
}

type WarningListener = (texts: readonly AnyText[], kind: 'warnings' | 'notes') => void;
const warningListeners = new Set<WarningListener>();

/** Subscribes to the warnings and notes of successful responses. Returns a function that unsubscribes. */
export function onApiWarnings(listener: WarningListener): () => void {
  warningListeners.add(listener);
  return () => warningListeners.delete(listener);
}

function announceWarnings(warnings: readonly AnyText[]): void {
  for (const listener of warningListeners) listener(warnings, 'warnings');
}

const undoListeners = new Set<(id: string) => void>();

/** Subscribes to the changes that the server offers to undo. Returns a function that unsubscribes. */
export function onUndoable(listener: (id: string) => void): () => void {
  undoListeners.add(listener);
  return () => undoListeners.delete(listener);
}

/**
 * A 401 response ends the session, and the app shell then shows the login
 * page. The server delays 401 responses, so a late 401 for a previous session can arrive. Such a response is
 * ignored.
 */
const client = createClient({
  csrf: () => current?.csrf,
  headers: () => ({ [confirmsHeader]: '1' }),
  onUnauthenticated: (csrf) => current && current.csrf === csrf && set(undefined),
  onWarnings: announceWarnings,
  onUndoable(id) {
    for (const listener of undoListeners) listener(id);
  },
  onNotes(notes) {
    for (const listener of warningListeners) listener(notes, 'notes');
  },
});

/** Resolves to false if the user cancels. */
type LoginPrompt = () => Promise<boolean>;
let loginPrompt: LoginPrompt | undefined;

export function setLoginPrompt(prompt: LoginPrompt | undefined): void {
  loginPrompt = prompt;
}

async function withRecentLogin<T>(send: () => Promise<T>): Promise<T> {
  try {
    return await send();
  } catch (error) {
    if (!needsNewLogin(error) || !(await loginPrompt?.())) throw error;
    return send();
  }
}

/** The API client used by all pages. If a call needs a recent login, it asks for one and repeats the call. */
export const api: Client = {
  call: (...args) => withRecentLogin(() => client.call(...args)),
  callWithTotal: (...args) => withRecentLogin(() => client.callWithTotal(...args)),
  request: (...args) => withRecentLogin(() => client.request(...args)),
};

/**
 * API client for login, renewal and logout, which modify the cookie. A 401 response for a wrong password does
 * not end the current session.
 */
export const loginClient = createClient({
  csrf: () => current?.csrf,
  headers: () => ({ [sessionHeader]: 'cookie' }),
  onWarnings: announceWarnings,
});

/** Second-factor challenge that the server returns after the password is accepted. */
export interface Challenge {
  readonly username: string;
  /** Challenge ticket, which is sent back with the response. */
  readonly ticket: string;
  readonly totp?: true;
  /** Indexes of the unused recovery keys. */
  readonly recovery?: readonly number[];
  /** Options for `navigator.credentials.get`, with binary values encoded as base64url. */
  readonly webauthn?: { readonly publicKey: object };
}

/**
 * Logs in, or returns a challenge if a second factor is required. Throws an `ApiError` with status 401 if the
 * user name or password is wrong.
 */
export function login(username: string, realm: string, password: string): Promise<Challenge | undefined> {
  return acquire(`${username}@${realm}`, { password });
}

/**
 * Submits the second factor as `totp:123456`, `recovery:<key>` or `webauthn:<JSON>`. Throws an `ApiError`
 * with status 401 if it is rejected.
 */
export async function answerChallenge({ username, ticket }: Challenge, response: string): Promise<void> {
  await acquire(username, { password: response, 'tfa-challenge': ticket });
}

async function acquire(
  username: string,
  proof: { readonly password: string; readonly 'tfa-challenge'?: string },
): Promise<Challenge | undefined> {
  const response = await loginClient.call(accessLogin, { username, ...proof });
  if (response.NeedTFA) return readChallenge(response.username, response.ticket ?? '');
  startBrowserSession(response);
  return undefined;
}

/** Starts a session from a login response. */
export function startBrowserSession(response: ResultOf<typeof accessLogin>): void {
  loggedOutExplicitly = false;
  set({
    username: response.username,
    csrf: response.CSRFPreventionToken ?? '',
    cap: (response.cap ?? {}) as Session['cap'],
    renewed: Date.now(),
  });
}

/** Changes the password of the current user. That ends all other sessions, and this one gets a new cookie. */
export async function changeOwnPassword(params: ParamsOf<typeof accessPassword>): Promise<void> {
  await withRecentLogin(() => loginClient.call(accessPassword, params));
  // With a new CSRF token, the late 401 response to a request with the old cookie is ignored.
  await loginClient.call(sessionRenew, { id: 'current' }).then(startBrowserSession, () => undefined);
}

/** Parses a ticket of the form `PVE:!tfa!<percent-encoded JSON challenge>:…`. */
function readChallenge(username: string, ticket: string): Challenge {
  const challengeJson = decodeURIComponent((ticket.split(':')[1] ?? '').slice('!tfa!'.length));
  return { ...(JSON.parse(challengeJson) as object), username, ticket };
}

/**
 * Whether the last session ended with an explicit logout instead of expiring. After a logout, the login page
 * does not return to the previous URL.
 */
let loggedOutExplicitly = false;

export function didSessionExpire(): boolean {
  return !loggedOutExplicitly;
}

/** Ends the session locally and on the server. Stops waiting for the server after a short timeout. */
export async function logout(): Promise<void> {
  loggedOutExplicitly = true;
  await loginClient
    // The server delays a rejection by three seconds. The timeout is longer than that, because a rejection
    // also clears the cookie.
    .call(sessionEnd, { id: 'current' }, { signal: AbortSignal.timeout(5000) })
    .catch(() => undefined);
  set(undefined);
}

async function renewIfDue(): Promise<void> {
  const before = current;
  if (!before) return;
  if (hasExpired(before)) return set(undefined);
  if (Date.now() - before.renewed >= renewAfterMs) await renew(before);
}

async function renew(before: Session): Promise<void> {
  try {
    const response = await loginClient.call(sessionRenew, { id: 'current' });
    // Another tab may have logged out, logged in or renewed the session in the meantime.
    if (current === before && response.username === before.username) startBrowserSession(response);
  } catch (error) {
    // A 401 means that the user was deleted or disabled. After any other error, retry on the next tick.
    if ((error as { status?: number }).status === 401 && current === before) set(undefined);
  }
}

const comparedPrivileges = new Set<string>();
let summaryUpdate = Promise.resolve();

/**
 * The session's summary dates from the login. Fetches it again if the user has been granted something since.
 * Resolves when the summary is current.
 */
export function noticePrivileges(held: Iterable<string>): Promise<void> {
  const summary = Object.values(current?.cap ?? {});
  const added = [...held].filter(
    (privilege) =>
      /^(?:VM\.|Datastore\.|Sys\.|Pool\.Teach)/.test(privilege) &&
      !comparedPrivileges.has(`${current?.username} ${privilege}`) &&
      !summary.some((area) => privilege in area),
  );
  // A privilege on an unrelated path never enters the summary, and must not cause a loop.
  for (const privilege of added) comparedPrivileges.add(`${current?.username} ${privilege}`);
  if (current && added.length > 0) summaryUpdate = renew(current);
  return summaryUpdate;
}

/** Renews the ticket before it expires and syncs logins and logouts from other tabs. Call once at startup. */
export function keepSessionAlive(): void {
  setInterval(renewIfDue, 60_000);
  document.addEventListener('visibilitychange', () => {
    if (document.visibilityState === 'visible') void renewIfDue();
  });
  window.addEventListener('storage', (event) => {
    if (event.key !== storageKey) return;
    current = load();
    for (const listener of listeners) listener();
  });
}

type Area = 'vms' | 'storage' | 'nodes' | 'access' | 'dc' | 'mapping' | 'sdn';

/** Returns whether the user has the privilege on any object in the area. root@pam has all privileges. */
export function hasAreaPrivilege(area: Area, privilege: string): boolean {
  return current?.username === 'root@pam' || Boolean(current?.cap[area]?.[privilege]);
}

/** Returns whether the user has at least one privilege in the area. */
export function hasAnyAreaPrivilege(area: Area): boolean {
  return current?.username === 'root@pam' || Object.keys(current?.cap[area] ?? {}).length > 0;
}
