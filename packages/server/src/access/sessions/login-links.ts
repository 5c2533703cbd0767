/**
 * Login links let root on the host log in to the Web UI as root@pam without a password. Their codes exist only
 * as digests in the memory of the daemon that created them. No other node, backup or restored configuration
 * can therefore accept a code a second time, and a link also works without quorum.
 */
import { createHash, randomBytes } from 'node:crypto';

export const loginLinkLifetimeSeconds = 300;
/** The oldest link is dropped first. */
const maxLinks = 20;

interface Link {
  readonly expiresMs: number;
  readonly generation: number;
}

const digestOf = (code: string): string => createHash('sha256').update(code).digest('hex');

export class LoginLinks {
  private readonly links = new Map<string, Link>();

  /**
   * `generation` returns a number that changes when all sessions of root@pam end, which also invalidates the
   * links. `clock` is monotonic, so that setting the time back does not extend a link.
   */
  constructor(
    private readonly generation: () => number,
    private readonly clock: () => number = () => performance.now(),
  ) {}

  /** Returns the code of a new link. */
  create(): string {
    const code = randomBytes(24).toString('hex');
    const expiresMs = this.clock() + loginLinkLifetimeSeconds * 1000;
    this.links.set(digestOf(code), { expiresMs, generation: this.generation() });
    for (const digest of [...this.links.keys()].slice(0, -maxLinks)) this.links.delete(digest);
    return code;
  }

  /** Returns whether the code was valid. It is invalid afterwards. */
  redeem(code: string): boolean {
    const digest = digestOf(code);
    const link = this.links.get(digest);
    this.links.delete(digest);
    return link !== undefined && this.clock() < link.expiresMs && link.generation === this.generation();
  }
}
