/**
 * Forwarding tokens tell another cluster node on whose behalf a request is made. The forwarding node
 * authenticates the caller and signs the token. The target verifies the signature with that node's key from
 * cluster.json, then checks the caller's permissions itself. A node's tokens become invalid as soon as it is
 * removed from the cluster.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  randomBytes,
  sign,
  verify,
} from 'node:crypto';
import { readFileSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { productVersion } from '@ryokan/api/version.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { clusterFiles, type DataPaths } from '../../host/paths.ts';
import { readMembers } from '../members-document.ts';
import { assertSupported } from '../supported-release.ts';

/** Token lifetime, which is also the maximum tolerated clock skew between nodes. */
const tokenLifetimeMs = 30_000;
/** Maximum duration of an upload. Its token is presented again when the file is complete. */
const maxUploadMs = 24 * 3600_000;

/** The caller on whose behalf a request is forwarded. */
export interface ForwardedCaller {
  /** `user@realm` or `user@realm!token`. Empty for requests that need no authentication. */
  readonly user: string;
  /** Session ID from the user's ticket. */
  readonly session?: string | undefined;
  /** Address of the client. */
  readonly remote: string;
}

interface Claim extends ForwardedCaller {
  readonly node: string;
  readonly target: string;
  readonly method: string;
  readonly url: string;
  readonly nonce: string;
  readonly time: number;
  /**
   * Shows that an upgraded node is supported before it has had the quorum to publish its flags. Absent from the previous
   * release, which lacks the flag `stated-release`.
   */
  readonly release?: string;
}

export interface PresentedForwardingToken {
  readonly pass: string;
  readonly method: string;
  readonly url: string;
  /** SHA-256 fingerprint of the client certificate that the calling gateway presented. */
  readonly certificate: string | undefined;
  readonly upload: 'begin' | 'commit' | undefined;
}

export class ForwardingTokens {
  /** Used nonces, mapped to the time after which they can be forgotten. */
  private readonly used = new Map<string, number>();
  /** Nonces of uploads in progress, mapped to their completion deadline. */
  private readonly uploads = new Map<string, number>();

  constructor(
    private readonly store: Pick<ConfigStore, 'get'>,
    private readonly paths: DataPaths,
    private readonly node: string,
  ) {}

  /** Issues a token for a single request to `target`. */
  issue(target: string, holder: ForwardedCaller, method: string, url: string): string {
    const nonce = randomBytes(12).toString('base64url');
    const claim: Claim = {
      node: this.node,
      target,
      user: holder.user,
      session: holder.session,
      remote: holder.remote,
      method,
      url: urlOrDigest(url),
      nonce,
      time: Date.now(),
      release: productVersion,
    };
    const text = Buffer.from(JSON.stringify(claim)).toString('base64url');
    const key = parsedKey(readFileSync(clusterFiles(this.paths).key, 'utf8'), createPrivateKey);
    return `${text}.${sign('sha256', Buffer.from(text), key).toString('base64url')}`;
  }

  /**
   * Verifies a token and returns the caller. Throws 'unauthenticated' unless the token is valid for exactly
   * this request, and 'unavailable' if only its time is wrong or its sender's release is unsupported.
   */
  accept(presented: PresentedForwardingToken): ForwardedCaller {
    const [text = '', signature = ''] = presented.pass.split('.');
    const claim = readClaim(text);
    const caller = claim && readMembers(this.store)?.nodes[claim.node];
    const isValid =
      caller !== undefined &&
      claim !== undefined &&
      verify(
        'sha256',
        Buffer.from(text),
        parsedKey(caller.publicKey, createPublicKey),
        Buffer.from(signature, 'base64url'),
      ) &&
      presented.certificate?.toUpperCase() === caller.fingerprint.toUpperCase() &&
      claim.target === this.node &&
      claim.method === presented.method &&
      claim.url === urlOrDigest(presented.url);
    if (isValid && claim.release === undefined) assertSupported(claim.node, caller);
    if (isValid && presented.upload !== 'commit') this.assertTimely(claim);
    if (!isValid || !this.consumeNonce(claim, presented.upload))
      throw new RyokanError(
        'unauthenticated',
        msg`[cluster.badPass] the request from the other node is not authorized`,
      );
    return { user: claim.user, session: claim.session, remote: claim.remote };
  }

  /** A wrong clock is not the caller's fault. Reporting it as a failed authentication would also end the session. */
  private assertTimely({ node, time }: Claim): void {
    const differenceMs = Math.abs(Date.now() - time);
    if (differenceMs < tokenLifetimeMs) return;
    throw new RyokanError(
      'unavailable',
      msg`[cluster.clocksDiffer] the clocks of nodes '${node}' and '${this.node}' differ by ${Math.round(differenceMs / 1000)} s. Synchronize the time of both nodes`,
    );
  }

  /** Consumes the nonce. Returns false if the token was already used. */
  private consumeNonce({ nonce }: Claim, upload: PresentedForwardingToken['upload']): boolean {
    const now = Date.now();
    for (const list of [this.used, this.uploads])
      for (const [old, until] of list) {
        // Entries are ordered by expiry time.
        if (until >= now) break;
        list.delete(old);
      }
    if (upload === 'commit') return this.uploads.delete(nonce);
    if (this.used.has(nonce)) return false;
    this.used.set(nonce, now + 2 * tokenLifetimeMs);
    if (upload === 'begin') this.uploads.set(nonce, now + maxUploadMs);
    return true;
  }
}

/** Parsing a key takes longer than using it. The cache is shared, because most callers issue a single token. */
const parsedKeys = new Map<string, KeyObject>();

function parsedKey(pem: string, parse: (pem: string) => KeyObject): KeyObject {
  const known = parsedKeys.get(pem);
  if (known) return known;
  // Bound the cache, because a node gets a new key each time it joins.
  if (parsedKeys.size >= 64) parsedKeys.clear();
  const key = parse(pem);
  parsedKeys.set(pem, key);
  return key;
}

/** Replaces a long URL with its digest, because the token must fit in an HTTP header. */
const urlOrDigest = (url: string): string =>
  url.length > 1000 ? createHash('sha256').update(url).digest('hex') : url;

function readClaim(text: string): Claim | undefined {
  try {
    return JSON.parse(Buffer.from(text, 'base64url').toString('utf8')) as Claim;
  } catch {
    return undefined;
  }
}
