import { expect, it } from 'vitest';
import { maintenanceBlockers } from './maintenance-blockers.ts';

it('lists only the resources that cannot leave a node in maintenance mode', () => {
  const blocked = { id: 'service:vm:100', 'maintenance-blocker': 'local disc' };
  const rows = [blocked, { id: 'service:vm:101' }];
  expect(maintenanceBlockers(rows as never)).toEqual([{ row: blocked, reason: 'local disc' }]);
});
