/** Members of the etcd cluster: asked and changed through the JSON gateway of any of them. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type EtcdClient, EtcdError } from '../../config-store/etcd/client.ts';
import { grpcCode } from '../../config-store/etcd/wire.ts';

export interface EtcdMember {
  readonly id: string;
  /** Empty until it has started for the first time. */
  readonly name: string;
  readonly peerURLs: readonly string[];
  readonly clientURLs: readonly string[];
  /** It receives everything and has no vote yet. */
  readonly isLearner: boolean;
}

type Wire = Partial<EtcdMember> & { readonly ID?: string };

const memberOf = ({ ID, name, peerURLs, clientURLs, isLearner }: Wire): EtcdMember => ({
  id: ID ?? '0',
  name: name ?? '',
  peerURLs: peerURLs ?? [],
  clientURLs: clientURLs ?? [],
  isLearner: isLearner === true,
});

const patience = 5000;

export class EtcdMembers {
  constructor(private readonly client: EtcdClient) {}

  async list(time = patience): Promise<EtcdMember[]> {
    // Version 3.4 answers with what the member at hand knows; this makes it know everything up to now.
    const key = { key: Buffer.from('/').toString('base64'), count_only: true };
    await this.client.request('/v3/kv/range', key, Date.now() + time);
    const { members = [] } = await this.ask<{ members?: readonly Wire[] }>('list', {});
    return members.map(memberOf);
  }

  /** As a learner: a voter that has not started yet would stop a small cluster. Returns all members. */
  async add(peerURLs: readonly string[]): Promise<EtcdMember[]> {
    const { members = [] } = await this.ask<{ members?: readonly Wire[] }>('add', {
      peerURLs,
      isLearner: true,
    });
    return members.map(memberOf);
  }

  promote = (id: string): Promise<unknown> => this.ask('promote', { ID: id });
  /** No error when another node has done it. */
  async remove(id: string): Promise<void> {
    await this.ask('remove', { ID: id }).catch((error: unknown) => {
      if (!(error instanceof EtcdError) || error.code !== grpcCode.notFound) throw error;
    });
  }
  /** Not for learners: etcd before 3.5.31 makes them voters by it. */
  move = (id: string, peerURLs: readonly string[]): Promise<unknown> =>
    this.ask('update', { ID: id, peerURLs });

  /** Lets another member lead, so that there is no election when this one goes. No error when it does not lead. */
  async handOver(id: string, targetID: string): Promise<void> {
    const status = { path: '/v3/maintenance/status', deadline: Date.now() + 2000 };
    const { leader } = await this.client.request<{ leader?: string }>(status.path, {}, status.deadline);
    if (leader !== id) return;
    await this.client
      .request('/v3/maintenance/transfer-leadership', { targetID }, Date.now() + 3000)
      .catch((error: unknown) => {
        // Another one leads by now, or an election will do.
        if (!(error instanceof EtcdError) && !(error instanceof RyokanError)) throw error;
      });
  }

  private ask<Answer>(what: string, body: object): Promise<Answer> {
    return this.client.request<Answer>(`/v3/cluster/member/${what}`, body, Date.now() + patience);
  }
}
