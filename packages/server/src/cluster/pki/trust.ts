/**
 * The authorities that the members of a cluster trust: those of all present members, as cluster.json has them. etcd
 * reads them only when it starts, so each of its members starts anew after a change, one at a time; who has done so
 * says it in `cluster-trust/<name>`.
 */
import { createHash } from 'node:crypto';
import { type ConfigStore, ConflictError } from '../../config-store/store.ts';
import { allMembers, type Members, readMembers } from '../members-document.ts';

/** Of clusters that were created before each node had an authority of its own. Gone as soon as all have one. */
export const sharedAuthorityPath = 'cluster-ca.pem';
export const sharedAuthorityKeyPath = 'priv/cluster-ca.key';

const trustPath = (node: string): string => `cluster-trust/${node}`;
const turnPath = 'cluster-turn';
/** Milliseconds after which a member that has not come back loses its turn. */
const longestTurn = 45_000;

/** PEM texts, in an order that does not depend on who asks. */
export function trustedAuthorities(store: Pick<ConfigStore, 'get'>, members: Members): string {
  const own = [...allMembers(members).values()].flatMap(({ authority }) => authority ?? []);
  const shared = store.get(sharedAuthorityPath)?.text;
  return [...new Set([...own, ...(shared === undefined ? [] : [shared])])].sort().join('');
}

export const trustDigest = (authorities: string): string =>
  createHash('sha256').update(authorities).digest('base64url').slice(0, 16);

/** Members that may still trust others than the present ones: they are off, or about to start anew. */
export function notUpToDate(store: Pick<ConfigStore, 'get'>, members: Members): string[] {
  const digest = trustDigest(trustedAuthorities(store, members));
  return [...allMembers(members).keys()].filter(
    (name) => store.get(trustPath(name))?.text.split(' ')[0] !== digest,
  );
}

/** Whether a member has ever come: a join can be interrupted before. */
export const hasReported = (store: Pick<ConfigStore, 'get'>, name: string): boolean =>
  store.get(trustPath(name)) !== undefined;

/** Whether a member still shows a certificate of the shared authority. */
export const usesShared = (store: ConfigStore): boolean =>
  store.list(trustPath('')).some(({ text }) => text.endsWith(' shared'));

/** Says which authorities this member trusts, and whether it still shows a certificate of the shared one. */
export async function reportTrust(
  store: ConfigStore,
  node: string,
  authorities: string,
  shared: boolean,
): Promise<void> {
  const text = `${trustDigest(authorities)}${shared ? ' shared' : ''}`;
  if (store.get(trustPath(node))?.text === text) return;
  await store.commit([], [{ path: trustPath(node), text }], { author: node });
}

export const forgetTrust = (node: string) => ({ path: trustPath(node), text: null });

/**
 * Only one member of etcd at a time may be away for a moment, and none while one is removed: of two, the other has to learn of it before it
 * starts anew, or it waits for ever for the vote of the one that has gone.
 */
export class RestartTurn {
  private seen: { readonly revision: number; readonly since: number } | undefined;

  constructor(
    private readonly store: ConfigStore,
    private readonly node: string,
  ) {}

  get isMine(): boolean {
    return this.store.get(turnPath)?.text === this.node;
  }

  /** False: another member is starting anew, or being removed. */
  async take(): Promise<boolean> {
    const doc = this.store.get(turnPath);
    if (doc && doc.text !== this.node && !this.hasLeft(doc.text) && !this.isOver(doc.revision)) return false;
    try {
      const condition = { path: turnPath, revision: doc?.revision ?? 0 };
      await this.store.commit([condition], [{ path: turnPath, text: this.node }], { author: this.node });
      return true;
    } catch (error) {
      if (error instanceof ConflictError) return false;
      throw error;
    }
  }

  async end(): Promise<void> {
    const doc = this.store.get(turnPath);
    if (doc?.text !== this.node) return;
    await this.store
      .commit([{ path: turnPath, revision: doc.revision }], [{ path: turnPath, text: null }])
      .catch((error: unknown) => {
        if (!(error instanceof ConflictError)) throw error;
      });
  }

  private hasLeft(holder: string): boolean {
    const members = readMembers(this.store);
    const member = members && allMembers(members).get(holder);
    return member === undefined || member.leaving !== undefined;
  }

  /** By this node's own clock, from when it has first seen this turn. */
  private isOver(revision: number): boolean {
    const now = performance.now();
    if (this.seen?.revision !== revision) this.seen = { revision, since: now };
    return now - this.seen.since > longestTurn;
  }
}
