/** Response of the `pending` method, shared by VMs and containers. */
import { Texts, Type } from '../../schema/types.ts';

export const PendingRows = Type.Array(
  Type.Object({
    key: Type.String(),
    value: Type.Optional(Type.String()),
    pending: Type.Optional(Type.String()),
    delete: Type.Optional(Type.Integer({ minimum: 0, maximum: 2 })),
    reason: Type.Optional(
      Type.String({ description: 'Reason why the running guest could not apply the value.' }),
    ),
    texts: Texts(),
  }),
);

/** Columns for the CLI's text output. */
export const pendingColumns = ['key', 'value', 'pending', 'delete', 'reason'] as const;
