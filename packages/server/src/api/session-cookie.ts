/**
 * Cookie-based logins for browsers. A page that sends the header `Ryokan-Session: cookie` receives its ticket
 * in an HttpOnly cookie instead of the response body. Clients of the public API do not send the header and
 * get the usual response. A cross-site page cannot send it, because a custom header triggers a CORS preflight
 * and the node refuses OPTIONS requests.
 */
import type { LoginResult } from '../access/login-result.ts';
import { type Call, Reply } from './handler-table.ts';
import { type RequestHead, ticketCookie } from './request.ts';

export const wantsCookie = (head: RequestHead): boolean => head.sessionIn === 'cookie';

/**
 * There is no Max-Age, so the browser drops the cookie when it closes, as users of a shared computer expect.
 * The ticket inside expires on its own. The path is `/` to match the cookies that other clients in the same
 * browser would set.
 */
const attributes = 'Path=/; Secure; HttpOnly; SameSite=Strict';

/** Set-Cookie value that deletes the cookie. */
export const clearedCookie = `${ticketCookie}=; ${attributes}; Max-Age=0`;

/**
 * Builds the response to a login. If a second factor is still needed (`NeedTFA`), the partial ticket goes in
 * the body for use in the second step.
 */
export function loginReply(result: LoginResult, { wantsCookie = false }: Pick<Call, 'wantsCookie'>): Reply {
  return wantsCookie && !result.NeedTFA ? cookieReply(result) : new Reply(result);
}

/**
 * Returns the ticket only in the cookie, regardless of the request headers. Renewals always use this.
 * Otherwise a script in the page could obtain the ticket by renewing the session without the header.
 */
export function cookieReply({ ticket, ...rest }: LoginResult): Reply {
  return withTicketCookie(new Reply(rest), ticket);
}

export function withTicketCookie(reply: Reply | null, ticket: string): Reply {
  const setCookie = `${ticketCookie}=${encodeURIComponent(ticket)}; ${attributes}`;
  return new Reply(reply?.data ?? null, { ...reply?.extra }, { setCookie });
}

/** Builds the response to a logout. */
export const logoutReply = ({ wantsCookie = false }: Pick<Call, 'wantsCookie'>): Reply =>
  new Reply(null, {}, wantsCookie ? { setCookie: clearedCookie } : undefined);
