import type { ResultOf } from '@ryokan/api/method.ts';
import type { haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import { textIn } from '@ryokan/api/text.ts';

/** Returns the resources that cannot leave a node in maintenance mode, each with its reason. */
export const maintenanceBlockers = (rows: readonly ResultOf<typeof haStatus>[number][]) =>
  rows.flatMap((row) => {
    const reason = textIn(row, 'maintenance-blocker');
    return reason === undefined ? [] : [{ row, reason }];
  });
