/** Health check for bonds that have lost a link. Reads the attributes of the bonding driver in sysfs. */
import { join } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../host/files.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';

/** IFF_UP from linux/if.h. */
const enabledFlag = 1;

export const bondsCheck = (folder = '/sys/class/net'): HealthCheck => ({
  id: 'bonds',
  intervalMs: 60_000,
  run() {
    const read = (...path: string[]) => readTextIfPresent(join(folder, ...path))?.trim() ?? '';
    return wordsOf(read('bonding_masters')).flatMap((bond) => findingsOf(bond, read));
  },
});

const wordsOf = (text: string): string[] => text.split(' ').filter(Boolean);

function findingsOf(bond: string, read: (...path: string[]) => string): Finding[] {
  if ((Number(read(bond, 'flags')) & enabledFlag) === 0) return [];
  const aggregator = read(bond, 'bonding/mode').startsWith('802.3ad')
    ? read(bond, 'bonding/ad_aggregator')
    : '';
  const ports = wordsOf(read(bond, 'bonding/slaves')).map((port) => {
    // Without link monitoring, `mii_status` is always `up`.
    if (read(port, 'bonding_slave/mii_status') !== 'up' || /down/.test(read(port, 'operstate')))
      return { port, state: 'down' };
    const isAggregated = aggregator === '' || read(port, 'bonding_slave/ad_aggregator_id') === aggregator;
    return { port, state: isAggregated ? 'up' : 'not aggregated' };
  });
  const working = ports.filter(({ state }) => state === 'up').length;
  if (working > 0 && working === ports.length) return [];
  const text = msg('health.bondDegraded')`Bond '${bond}' has ${working} of ${ports.length} links working.`;
  return [
    finding(`bond-${bond}`, working === 0 ? 'danger' : 'warning', text, {
      subject: `interface/${bond}`,
      evidence: ports.map(({ port, state }) => `${port}: ${state}`).join(', ') || undefined,
      remedy: msg('health.bondRemedy')`Check the links, the switch ports and their LACP settings.`,
    }),
  ];
}
