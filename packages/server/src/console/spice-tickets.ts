/**
 * Tickets that a SPICE viewer sends to the proxy in place of a host name:
 *
 * pvespiceproxy:<seconds, 8 hex digits>:<vmid>:<node>:<port>::<40 random hex digits>
 *
 * A viewer opens a separate connection for each channel (display, input, sound and so on), so a ticket can be
 * reused until it expires. The SPICE password is checked separately. Each ticket is kept in memory together
 * with the caller who requested it. Connections last only as long as that caller's session and permissions.
 */
import { randomBytes } from 'node:crypto';
import type { ConsoleCaller, ConsoleTarget } from './session.ts';

/**
 * Port reported to viewers. It is only a placeholder, because the proxy determines the destination from the
 * ticket.
 */
export const spicePort = 61000;
export const ticketLifetimeMs = 30_000;

export interface SpiceTicket {
  readonly vmid: number;
  readonly caller: ConsoleCaller;
  /** Set for a shell on the node, whose ticket has the VMID 0. */
  readonly shell?: ConsoleTarget | undefined;
}

export class SpiceTickets {
  private readonly tickets = new Map<string, SpiceTicket & { readonly end: number }>();

  constructor(private readonly now: () => number = Date.now) {}

  make(caller: ConsoleCaller, vmid: number, node: string, shell?: ConsoleTarget): string {
    const now = this.now();
    for (const [ticket, { end }] of this.tickets) if (end <= now) this.tickets.delete(ticket);
    const seconds = Math.floor(now / 1000).toString(16);
    const ticket = `pvespiceproxy:${seconds}:${vmid}:${node}:${spicePort}::${randomBytes(20).toString('hex')}`;
    this.tickets.set(ticket.toLowerCase(), { vmid, caller, shell, end: now + ticketLifetimeMs });
    return ticket.toLowerCase();
  }

  /**
   * Returns undefined for an unknown or expired ticket. The lookup ignores case, because viewers treat the
   * ticket as a host name.
   */
  find(ticket: string): SpiceTicket | undefined {
    const found = this.tickets.get(ticket.toLowerCase());
    return found && found.end > this.now() ? found : undefined;
  }
}
