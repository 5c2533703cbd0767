/** Issues the ticket that a user has after renewing a login of an hour ago. */
import { loadTicketKeys } from '@ryokan/server/access/auth/keys.ts';
import { Tickets } from '@ryokan/server/access/auth/ticket.ts';
import { newSessionId } from '@ryokan/server/access/sessions/recent-login.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';

export function ticketOfOldLogin(dataDir: string, user: string): { ticket: string; csrf: string } {
  const tickets = new Tickets(loadTicketKeys(dataPaths(dataDir)), Date.now);
  const session = newSessionId(Math.floor(Date.now() / 1000) - 3600);
  return { ticket: tickets.login({ user, session, generation: 0 }), csrf: tickets.csrf(user) };
}
