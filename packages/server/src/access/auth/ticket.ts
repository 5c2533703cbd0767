/**
 * Signed tickets, which are issued at login instead of keeping session state on the server.
 *
 *     login     PVE:<user@realm>:<seconds, 8 hex digits>::<session, generation, Ed25519 signature, base64>
 *     challenge PVE:!tfa!<JSON, percent-encoded>:<seconds, 8 hex digits>::<Ed25519 signature, base64>
 *     CSRF      <seconds, 8 hex digits>:<HMAC-SHA256, base64>
 *     console   PVEVNC:<seconds, 8 hex digits>::<12 random bytes and HMAC-SHA256, base64>
 *
 * The colon-separated layout must stay compatible because API clients parse it. The signatures are specific
 * to Ryokan.
 */
import {
  createHmac,
  createPublicKey,
  type KeyObject,
  randomBytes,
  sign,
  timingSafeEqual,
  verify,
} from 'node:crypto';
import { boundedCache } from '../../util/bounded-cache.ts';
import type { TicketKeys } from './keys.ts';

export const ticketLifetimeSeconds = 2 * 3600;
const consoleLifetimeSeconds = 30;
/** Time allowed for the second step of a login. */
const challengeLifetimeSeconds = 300;
/** How far another node's clock may be ahead of this node's. */
export const maxClockSkewSeconds = 300;

/**
 * Size of the cache of verified tickets. Verifying a signature takes 0.1 ms, while a cache lookup is nearly
 * free.
 */
const maxCachedTickets = 10_000;

/** Returns the current time in ms since the epoch. */
export type Clock = () => number;

/** The content of a login ticket, excluding its timestamp. */
export interface TicketContent {
  readonly user: string;
  /** Session ID (24 hex digits). It is preserved across renewals and is not secret. */
  readonly session: string;
  /**
   * Session generation at login. This counter increases each time all of the user's sessions are ended. See
   * sessions/.
   */
  readonly generation: number;
}

interface CheckedTicket extends TicketContent {
  readonly time: number;
}

export class Tickets {
  private readonly signing: KeyObject;
  private readonly verifying: KeyObject;
  private readonly secret: Buffer;
  private readonly clock: Clock;
  private readonly checked = boundedCache<string, CheckedTicket>(maxCachedTickets);
  /** Nonces of used console tickets, mapped to their expiry time in seconds. */
  private readonly used = new Map<string, number>();

  constructor(keys: TicketKeys, clock: Clock) {
    this.signing = keys.signing;
    this.verifying = createPublicKey(keys.signing);
    this.secret = keys.secret;
    this.clock = clock;
  }

  login(content: TicketContent): string {
    const plain = `PVE:${content.user}:${hex(this.now())}`;
    const inner = Buffer.alloc(sessionLength + 4);
    inner.write(content.session, 'hex');
    inner.writeUInt32BE(content.generation, sessionLength);
    const signature = sign(null, Buffer.concat([Buffer.from(plain), inner]), this.signing);
    return `${plain}::${Buffer.concat([inner, signature]).toString('base64')}`;
  }

  /** Returns the content of a valid, unexpired login ticket, or undefined otherwise. */
  readLogin(ticket: string): TicketContent | undefined {
    const known = this.checked.get(ticket);
    if (known) {
      if (this.isFresh(known.time, ticketLifetimeSeconds)) return known;
      this.checked.delete(ticket);
      return undefined;
    }
    const read = this.verifyLogin(ticket);
    if (!read || !this.isFresh(read.time, ticketLifetimeSeconds)) return undefined;
    this.checked.set(ticket, read);
    return read;
  }

  /**
   * Issues the challenge ticket, which a user receives after a correct password if a second factor is
   * required. Clients can read `payload` from the ticket.
   */
  challenge(user: string, generation: number, payload: object): string {
    const plain = `PVE:!tfa!${encodeURIComponent(JSON.stringify(payload))}:${hex(this.now())}`;
    return `${plain}::${sign(null, challengeBytes(plain, user, generation), this.signing).toString('base64')}`;
  }

  /**
   * Returns the payload if the ticket is valid, unexpired and issued for this user, or undefined otherwise.
   */
  readChallenge(ticket: string, user: string, generation: number): unknown {
    const match = /^(PVE:!tfa!([^:\s]+):([0-9A-F]{8}))::([A-Za-z0-9+/]{86}==)$/.exec(ticket);
    if (!match) return undefined;
    const [, plain, payload, time, signature] = match as unknown as [string, string, string, string, string];
    if (!this.isFresh(Number.parseInt(time, 16), challengeLifetimeSeconds)) return undefined;
    const signed = challengeBytes(plain, user, generation);
    if (!verify(null, signed, this.verifying, Buffer.from(signature, 'base64'))) return undefined;
    return JSON.parse(decodeURIComponent(payload));
  }

  csrf(user: string): string {
    const time = hex(this.now());
    return `${time}:${this.hmac(['csrf', time, user]).toString('base64')}`;
  }

  verifyCsrf(token: string, user: string): boolean {
    const match = /^([0-9A-F]{8}):([A-Za-z0-9+/]{43}=?)$/.exec(token);
    if (!match) return false;
    const [, time, receivedMac] = match as unknown as [string, string, string];
    if (!this.isFresh(Number.parseInt(time, 16), ticketLifetimeSeconds)) return false;
    return timingSafeEqual(this.hmac(['csrf', time, user]), Buffer.from(receivedMac, 'base64'));
  }

  console(user: string, path: string, port: number): string {
    const time = hex(this.now());
    const nonce = randomBytes(nonceLength);
    const mac = this.hmac(['console', time, nonce.toString('hex'), user, path, String(port)]);
    return `PVEVNC:${time}::${Buffer.concat([nonce, mac]).toString('base64')}`;
  }

  /**
   * Returns whether the ticket is valid for exactly this console, unexpired and unused. Marks it as used if
   * `consume` is set.
   */
  verifyConsole(ticket: string, user: string, path: string, port: number, consume: boolean): boolean {
    const match = /^PVEVNC:([0-9A-F]{8})::([A-Za-z0-9+/]+=*)$/.exec(ticket);
    if (!match) return false;
    const [, timeText, text] = match as unknown as [string, string, string];
    const time = Number.parseInt(timeText, 16);
    const bytes = Buffer.from(text, 'base64');
    if (bytes.length !== nonceLength + 32 || !this.isFresh(time, consoleLifetimeSeconds)) return false;
    const nonce = bytes.toString('hex', 0, nonceLength);
    const mac = this.hmac(['console', timeText, nonce, user, path, String(port)]);
    if (!timingSafeEqual(mac, bytes.subarray(nonceLength)) || this.used.has(nonce)) return false;
    if (consume) this.markUsed(nonce, time + consoleLifetimeSeconds);
    return true;
  }

  private verifyLogin(ticket: string): CheckedTicket | undefined {
    const match = /^(PVE:([^\s:/]+):([0-9A-F]{8}))::([A-Za-z0-9+/]{107}=)$/.exec(ticket);
    if (!match) return undefined;
    const [, plain, user, time, text] = match as unknown as [string, string, string, string, string];
    // Reject token IDs (user@realm!token). Tickets are only issued to users.
    if (!user.includes('@') || user.slice(user.lastIndexOf('@')).includes('!')) return undefined;
    const bytes = Buffer.from(text, 'base64');
    const inner = bytes.subarray(0, sessionLength + 4);
    const signed = Buffer.concat([Buffer.from(plain), inner]);
    if (!verify(null, signed, this.verifying, bytes.subarray(inner.length))) return undefined;
    return {
      user,
      session: inner.toString('hex', 0, sessionLength),
      generation: inner.readUInt32BE(sessionLength),
      time: Number.parseInt(time, 16),
    };
  }

  private isFresh(time: number, lifetimeSeconds: number): boolean {
    const age = this.now() - time;
    return age >= -maxClockSkewSeconds && age < lifetimeSeconds;
  }

  private markUsed(nonce: string, end: number): void {
    const now = this.now();
    for (const [other, otherEnd] of this.used) if (otherEnd < now) this.used.delete(other);
    this.used.set(nonce, end);
  }

  private hmac(parts: readonly string[]): Buffer {
    // NUL is an unambiguous separator because the parts are validated IDs and numbers, which cannot contain
    // it.
    return createHmac('sha256', this.secret).update(parts.join('\0')).digest();
  }

  private now(): number {
    return Math.floor(this.clock() / 1000);
  }
}

const nonceLength = 12;
const sessionLength = 12;

/** NUL is an unambiguous separator because user IDs cannot contain it. */
const challengeBytes = (plain: string, user: string, generation: number): Buffer =>
  Buffer.from(`${plain}\0${user}\0${generation}`);

const hex = (seconds: number): string => seconds.toString(16).toUpperCase().padStart(8, '0');
