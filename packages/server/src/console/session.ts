/** A console session, and what it connects. */
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Privilege } from '@ryokan/api/privileges.ts';
import type { Caller } from '../access/caller.ts';

/** The subset of `Caller` needed to recheck the console owner's session and permissions. */
export type ConsoleCaller = Pick<Caller, 'user' | 'isStillValid' | 'can'>;

export interface ConsoleTarget {
  /** Opens the backend stream for a session. Called once per connection. */
  readonly open: (session: ConsoleSession) => Duplex | Promise<Duplex>;
  /** True if the client uses the terminal protocol (termproxy) instead of raw bytes. */
  readonly terminal: boolean;
  /**
   * Identifies a backend that serves only one client, such as a serial port. A new client takes over from the
   * previous one.
   */
  readonly exclusive?: string;
  /** The privileges that the owner must keep. Defaults to the console privilege of the path. */
  readonly privileges?: readonly Privilege[];
}

export interface ConsoleSession {
  readonly port: number;
  readonly user: string;
  /** ACL path that the ticket is bound to. */
  readonly path: string;
  readonly ticket: string;
  readonly target: ConsoleTarget;
  readonly onEnd: () => void;
  /**
   * Returns whether the console's owner may still use it. The owner is the caller who requested the console
   * until a client connects. From then on, the owner is the connected caller.
   */
  isStillAuthorized: () => boolean;
  /** The relay connection attached to this session. */
  socket?: Socket;
}
