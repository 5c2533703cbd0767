/** Converts the network fields of the setup wizard to API parameters. */
import type { CephSetupChoices } from '@ryokan/api/methods/ceph/setup.ts';

/** `replication` is empty if the OSDs replicate over `network`. `earlier` has the choices of an unfinished setup. */
export function networkChoices(
  network: string,
  replication: string,
  earlier: CephSetupChoices | undefined,
): Pick<CephSetupChoices, 'network' | 'cluster-network'> {
  if (replication) return { network, 'cluster-network': replication };
  // If the parameter is omitted, the server keeps the replication network of the unfinished setup.
  return earlier?.['cluster-network'] ? { network, 'cluster-network': network } : { network };
}
