import { expect, it } from 'vitest';
import { networkChoices } from './network-choices.ts';

const [network, separate] = ['10.10.10.0/24', '10.10.20.0/24'];

it.each([
  ['omits the replication network by default', '', undefined, undefined],
  ['sends the chosen replication network', separate, undefined, separate],
  [
    'sends the Ceph network if the user deselects an earlier replication network',
    '',
    { 'cluster-network': separate },
    network,
  ],
])('%s', (_title, replication, earlier, expected) => {
  expect(networkChoices(network, replication, earlier)).toEqual({ network, 'cluster-network': expected });
});
