/** Response of the `pending` method, shared by VMs and containers. */
import { Texts, Type } from '../../schema/types.ts';

const Value = () => Type.Optional(Type.Union([Type.String(), Type.Integer()]));

export const PendingRows = Type.Array(
  Type.Object({
    key: Type.String(),
    value: Value(),
    pending: Value(),
    delete: Type.Optional(Type.Integer({ minimum: 0, maximum: 2 })),
    reason: Type.Optional(
      Type.String({ description: 'Reason why the running guest could not apply the value.' }),
    ),
    texts: Texts(),
  }),
);

/** Columns for the CLI's text output. */
export const pendingColumns = ['key', 'value', 'pending', 'delete', 'reason'] as const;
