/**
 * Passes: how one node of a cluster tells another on whose behalf it calls. The receiving node identifies the caller; the
 * target checks the signature with the key that cluster.json has for that node, and then the caller's rights itself. A
 * node that was removed from the cluster can sign for nobody from that moment on.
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
import type { ConfigStore } from '../../config-store/store.ts';
import type { DataPaths } from '../../host/paths.ts';
import { hasFeature } from '../features.ts';
import { readMembers } from '../members-document.ts';
import { clusterFiles } from '../pki/cluster-certificates.ts';

/** Milliseconds for which a pass is good; nodes' clocks may differ by as much. */
const validFor = 30_000;
/** The longest upload (ms): its pass is shown again when the file is complete. */
const uploadFor = 24 * 3600_000;

/** On whose behalf a node calls another. */
export interface PassHolder {
  /** `user@realm` or `user@realm!token`; empty for a call that needs no login. */
  readonly user: string;
  /** Of the user's ticket. */
  readonly session?: string | undefined;
  /** Address of the client. */
  readonly remote: string;
}

interface Claim extends PassHolder {
  readonly node: string;
  readonly target: string;
  readonly method: string;
  readonly url: string;
  readonly nonce: string;
  readonly time: number;
}

export interface ShownPass {
  readonly pass: string;
  readonly method: string;
  readonly url: string;
  /** SHA-256 of the certificate that the calling gateway has shown. */
  readonly certificate: string | undefined;
  readonly upload: 'begin' | 'commit' | undefined;
}

export class Passes {
  /** Nonces seen, with the time at which they no longer matter. */
  private readonly used = new Map<string, number>();
  /** Nonces of uploads that have begun, with the time until which they may end. */
  private readonly uploads = new Map<string, number>();
  private readonly keys = new ParsedKeys();

  constructor(
    private readonly store: Pick<ConfigStore, 'get'>,
    private readonly paths: DataPaths,
    private readonly node: string,
  ) {}

  /** For one call to `target`. */
  issue(target: string, holder: PassHolder, method: string, url: string): string {
    const nonce = randomBytes(12).toString('base64url');
    const claim: Claim = {
      node: this.node,
      target,
      user: holder.user,
      session: holder.session,
      remote: holder.remote,
      method,
      url: named(url),
      nonce,
      time: Date.now(),
    };
    const text = Buffer.from(JSON.stringify(claim)).toString('base64url');
    const key = this.keys.get(readFileSync(clusterFiles(this.paths).key, 'utf8'), createPrivateKey);
    return `${text}.${sign('sha256', Buffer.from(text), key).toString('base64url')}`;
  }

  /** On whose behalf the call comes. Throws 'unauthenticated' for a pass that is not good for just this call. */
  accept(shown: ShownPass): PassHolder {
    const [text = '', signature = ''] = shown.pass.split('.');
    const claim = readClaim(text);
    const caller = claim && readMembers(this.store)?.nodes[claim.node];
    const isGood =
      caller !== undefined &&
      claim !== undefined &&
      verify(
        'sha256',
        Buffer.from(text),
        this.keys.get(caller.publicKey, createPublicKey),
        Buffer.from(signature, 'base64url'),
      ) &&
      // Older nodes show none.
      (shown.certificate ?? (hasFeature(caller, 'news') ? '' : caller.fingerprint)).toUpperCase() ===
        caller.fingerprint.toUpperCase() &&
      claim.target === this.node &&
      claim.method === shown.method &&
      claim.url === named(shown.url) &&
      this.useUp(claim, shown.upload);
    if (!isGood || !claim)
      throw new RyokanError(
        'unauthenticated',
        msg('cluster.badPass')`The request from the other node is not authorized`,
      );
    return { user: claim.user, session: claim.session, remote: claim.remote };
  }

  /** False for a pass that is too old or was used before. */
  private useUp({ nonce, time }: Claim, upload: ShownPass['upload']): boolean {
    const now = Date.now();
    for (const list of [this.used, this.uploads])
      for (const [old, until] of list) {
        // They stand in the order of their time.
        if (until >= now) break;
        list.delete(old);
      }
    if (upload === 'commit') return this.uploads.delete(nonce);
    if (Math.abs(now - time) >= validFor || this.used.has(nonce)) return false;
    this.used.set(nonce, now + 2 * validFor);
    if (upload === 'begin') this.uploads.set(nonce, now + uploadFor);
    return true;
  }
}

/** Reading a key takes longer than using it. */
class ParsedKeys {
  private readonly parsed = new Map<string, KeyObject>();

  get(pem: string, parse: (pem: string) => KeyObject): KeyObject {
    const known = this.parsed.get(pem);
    if (known) return known;
    // Nodes change their keys when they join.
    if (this.parsed.size >= 64) this.parsed.clear();
    const key = parse(pem);
    this.parsed.set(pem, key);
    return key;
  }
}

/** A pass travels in a header line: a long URL stands there by its digest. */
const named = (url: string): string =>
  url.length > 1000 ? createHash('sha256').update(url).digest('hex') : url;

function readClaim(text: string): Claim | undefined {
  try {
    return JSON.parse(Buffer.from(text, 'base64url').toString('utf8')) as Claim;
  } catch {
    return undefined;
  }
}
