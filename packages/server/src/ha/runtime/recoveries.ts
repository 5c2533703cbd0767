/** Remembers the last failover of each node, and reports which of its guests run again. */
import { recoveriesCheckId } from '@ryokan/api/methods/cluster/health-order.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type ConfigStore, update } from '../../config-store/store.ts';
import { finding, type HealthCheck } from '../../host/health-check.ts';
import { readableTime } from '../../util/readable-time.ts';
import { vmidOf } from '../configuration.ts';
import type { NodeFailure } from '../env.ts';

/** Long enough for a failover on a Friday night to be seen on Monday. */
const shownSeconds = 3 * 86_400;
/** The guests of one failure can be fenced in several rounds. */
const sameFailureSeconds = 120;

export async function recordFailover(store: ConfigStore, { node, services }: NodeFailure): Promise<void> {
  if (services.size === 0) return;
  const time = Math.floor(Date.now() / 1000);
  const edit = (text: string | undefined) => {
    const earlier = catalog.lastFailovers.parse(text) ?? {};
    const last = earlier[node];
    const before = last && time - last.time < sameFailureSeconds ? last.guests : [];
    const guests = [...new Set([...before, ...[...services.keys()].map((sid) => vmidOf(sid))])];
    return JSON.stringify({ ...earlier, [node]: { time, guests } });
  };
  await update(store, catalog.lastFailovers.path(), edit, { author: 'health' });
}

export const recoveriesCheck = (
  store: ConfigStore,
  isOffline: (node: string) => boolean,
  /** Returns the node on which the guest runs, if it does. */
  runningOn: (vmid: number) => string | undefined,
): HealthCheck => ({
  id: recoveriesCheckId,
  scope: 'cluster',
  intervalMs: 60_000,
  run: () =>
    Object.entries(catalog.lastFailovers.read(store) ?? {}).flatMap(([node, { time, guests: all }]) => {
      if (!isOffline(node) || Date.now() / 1000 - time > shownSeconds) return [];
      const guests = all.filter((vmid) => (runningOn(vmid) ?? node) !== node);
      if (guests.length === 0) return [];
      const text = msg`[health.recovered] HA has recovered ${guests.length} of ${all.length} HA guests of node '${node}', which failed at ${readableTime(time)}. They run on other nodes.`;
      const remedy = msg`[health.recoveredRemedy] Repair the node and start it. Its guests that are not under HA stay down until then.`;
      return finding(`recovered-${node}`, 'info', text, { guests, remedy, subject: `node/${node}` });
    }),
});
