/**
 * A session starts with a login and continues across ticket renewals. It ends on logout or when it is
 * revoked. All of a user's sessions end when the password changes or the user is disabled or removed.
 * access-documents.ts does this in the same transaction as the change.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { editAccess, readEndedSessions } from '../access-documents.ts';
import { type Clock, type TicketContent, ticketLifetimeSeconds } from '../auth/ticket.ts';
import { endUserSessions, generationOf, markSessionEnded } from './ended-sessions.ts';
import { newSessionId } from './recent-login.ts';
import { type Session, SessionRegistry } from './session-registry.ts';

/** The client of a login, used for the session list and for rate limits. */
export interface Origin {
  /** The client's address, or `local` for the Unix socket. */
  readonly remote: string;
  /** The client's User-Agent. */
  readonly agent: string;
}

export class Sessions {
  private readonly registry: SessionRegistry | undefined;

  /** Without `file`, as in workers, sessions can be validated but not listed. */
  constructor(
    private readonly store: ConfigStore,
    private readonly clock: Clock,
    file?: string,
  ) {
    this.registry = file === undefined ? undefined : new SessionRegistry(file, ticketLifetimeSeconds);
  }

  /** Starts a session and returns the content of its first ticket. */
  begin(user: string, origin: Origin, factor: string): TicketContent {
    const session = newSessionId(this.now());
    const generation = this.generation(user);
    this.registry?.begin({ id: session, user, generation, ...origin, factor }, this.now());
    return { user, session, generation };
  }

  renewed({ session, ...content }: TicketContent, origin: Origin): void {
    this.registry?.renew({ id: session, ...content, ...origin, factor: '' }, this.now());
  }

  generation(user: string): number {
    return generationOf(readEndedSessions(this.store), user);
  }

  /**
   * Returns false if the session of a correctly signed ticket has ended. Runs on every request and costs only
   * two lookups.
   */
  isActive({ user, session, generation }: TicketContent): boolean {
    const sessions = readEndedSessions(this.store);
    return generationOf(sessions, user) === generation && !sessions.ended.has(session);
  }

  used({ session }: TicketContent): void {
    this.registry?.touch(session, this.now());
  }

  /** Returns the active sessions that started on this node, newest first. */
  list(): Session[] {
    return (this.registry?.list(this.now()) ?? []).filter(({ id, ...rest }) =>
      this.isActive({ ...rest, session: id }),
    );
  }

  /** Throws RyokanError 'not-found' if the session does not exist or the caller may not see its user. */
  require(id: string, isVisible: (user: string) => boolean): Session {
    const found = this.list().find((session) => session.id === id && isVisible(session.user));
    if (!found) throw new RyokanError('not-found', msg`[access.noSession] session '${id}' does not exist`);
    return found;
  }

  /** Ends a session, which invalidates its tickets on all nodes. */
  async end(id: string, author: string): Promise<void> {
    const now = this.now();
    await editAccess(this.store, author, ({ sessions }) =>
      markSessionEnded(sessions, id, now + ticketLifetimeSeconds, now),
    );
    if (!skipInDryRun(`ends the session ${id}`)) this.registry?.forget(id);
  }

  async endAll(user: string, author: string): Promise<void> {
    await editAccess(this.store, author, ({ sessions }) => endUserSessions(sessions, user));
  }

  close(): void {
    this.registry?.close();
  }

  private now(): number {
    return Math.floor(this.clock() / 1000);
  }
}
