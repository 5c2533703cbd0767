/** Placeholder responses for unsupported features that monitoring tools query. */
import { emptyClusterLists, nodeSubscription } from '@ryokan/api/methods/node/placeholders.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function placeholderHandlers(table: HandlerTable): void {
  for (const list of emptyClusterLists) table.on(list, () => []);
  table.on(nodeSubscription, () => ({
    status: 'notfound',
    message: 'Ryokan has no subscriptions: every feature is free to use.',
  }));
}
