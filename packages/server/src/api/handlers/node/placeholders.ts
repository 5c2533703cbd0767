/** Placeholder responses for unsupported features that monitoring tools query. */
import { nodeSubscription } from '@ryokan/api/methods/node/placeholders.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function placeholderHandlers(table: HandlerTable): void {
  table.on(nodeSubscription, () => ({
    status: 'notfound',
    message: 'Ryokan has no subscriptions: every feature is free to use.',
  }));
}
