/**
 * Protects replicated HA guests that were shut down without the daemon, and so without a final replication.
 * The other nodes would otherwise start them from replicas that lack their last writes.
 */

import { existsSync } from 'node:fs';
import { messageOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { clusterTls } from '../../cluster/pki/cluster-certificates.ts';
import { quorumLoss } from '../../cluster/quorum.ts';
import { type NodeStore, openConfigStore } from '../../config-store/config-store.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { vmidWithName } from '../../guests/guest-name.ts';
import { readSettings } from '../../host/node-settings.ts';
import type { DataPaths } from '../../host/paths.ts';
import { jobsOfStoppedGuests } from '../../replication/final-run.ts';
import { recordFailure } from '../../replication/job-state.ts';

type NodeServices = Pick<GuestServices, 'paths' | 'settings'> & {
  readonly store: ConfigStore & Pick<NodeStore, 'catchUp'>;
};
type Report = (text: string) => void;

/**
 * Marks the replicas as outdated and their jobs as failed. Returns false if that was not possible, in which case the
 * node must not release its guests for a failover. Never rejects.
 */
export async function recordMissedFinalRuns(paths: DataPaths, report: Report): Promise<boolean> {
  if (!existsSync(paths.configDb)) return true;
  try {
    const settings = readSettings(paths);
    const store = openConfigStore(paths.configDb, {
      node: settings.node,
      tls: () => clusterTls(paths),
      refusal: () => quorumLoss(paths),
    });
    return await markReplicas({ store, paths, settings }, report).finally(() => store.close());
  } catch (error) {
    report(`the replication jobs could not be read: ${messageOf(error)}`);
    return false;
  }
}

/** Like `recordMissedFinalRuns`, with a store that is already open. */
export async function markReplicas(services: NodeServices, report: Report): Promise<boolean> {
  try {
    // Only the daemon keeps this node's copy of the config up to date.
    await services.store.catchUp();
    for (const job of jobsOfStoppedGuests(services)) {
      const reason = msg`[ha.finalRunMissed] Guest ${vmidWithName(services.store, job.vmid)} was not replicated after its shutdown, because Ryokan did not respond on node '${services.settings.node}'. The guest waits for that node. Start the node again`;
      report(String(reason));
      await recordFailure(services, job, reason, { lacksFinalRun: true, lastTry: 0 });
    }
    return true;
  } catch (error) {
    if (jobsOfStoppedGuests(services).length === 0) return true;
    report(`the replicas could not be marked as outdated: ${messageOf(error)}`);
    return false;
  }
}
