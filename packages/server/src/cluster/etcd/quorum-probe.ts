/** Checks for quorum with a linearizable read from etcd. */
import { EtcdClient } from '../../config-store/etcd/client.ts';
import { prefix } from '../../config-store/etcd-connection.ts';
import { generationKey } from '../../config-store/generation.ts';
import { deadline } from '../../util/deadline.ts';
import { clusterTls } from '../pki/cluster-certificates.ts';
import type { EtcdReconcilerOptions } from './reconciler-options.ts';

/** A timeout closes the connection, so this must also cover the TLS handshake of the next request. */
const responseTimeout = deadline(1500, 'cpu');

export class QuorumProbe {
  private current: { readonly client: EtcdClient; readonly connection: string } | undefined;

  constructor(private readonly parts: Pick<EtcdReconcilerOptions, 'store' | 'paths'>) {}

  async hasQuorum(): Promise<boolean> {
    const { endpoints, connection } = this.parts.store;
    // This runs every second, so reuse the connection until the members or their certificates change.
    if (this.current?.connection !== connection) {
      this.current?.client.close();
      this.current = { client: new EtcdClient(endpoints, clusterTls(this.parts.paths)), connection };
    }
    const key = { key: generationKey(prefix), keys_only: true };
    try {
      await this.current.client.request('/v3/kv/range', key, Date.now() + responseTimeout.ms());
      return true;
    } catch {
      return false;
    }
  }

  close(): void {
    this.current?.client.close();
    this.current = undefined;
  }
}
