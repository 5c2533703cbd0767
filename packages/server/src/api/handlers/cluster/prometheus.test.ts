import { prometheusMetrics } from '@ryokan/api/methods/cluster/metric-servers.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it } from 'vitest';
import { testServices } from '../../../node/testing/services.ts';
import { type Call, HandlerTable } from '../../handler-table.ts';
import { prometheusHandler } from './prometheus.ts';

it('omits the findings about guests and nodes that the caller cannot view', async () => {
  const found = { check: 'backups', severity: 'warning', text: 'text', since: 1 } as const;
  const findings = [
    { ...found, id: 'own-guest', subject: 'guest/100' },
    { ...found, id: 'hidden-guest', subject: 'guest/101' },
    { ...found, id: 'hidden-node', node: 'pve2' },
  ] as const;
  const table = new HandlerTable();
  prometheusHandler(
    table,
    testServices({
      guests: { all: () => new Map().values() },
      health: { findings: () => findings },
      membership: {},
      quorum: {},
      resources: { listFor: () => [] },
    }),
  );
  const entry = table.get(prometheusMetrics.id);
  if (entry?.kind !== 'call') throw new Error('no handler');
  const call = partial<Call>({ can: (path: string) => path === '/vms/100' });
  const reply = JSON.stringify(await entry.handle({}, call));
  expect(reply).toContain('own-guest');
  expect(reply).not.toContain('hidden');
});
