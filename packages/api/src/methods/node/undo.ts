/** API methods that undo a change. Not part of the public API. */
import { defineMethod } from '../../method.ts';
import { Bit, Node, type Static, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

const id = Type.String({
  pattern: '^[!-~]{1,420}$',
  description: "ID of an action, or of its entry in the timeline, or its task's UPID.",
});

const Action = Type.Object({
  id: Type.String(),
  time: Type.Integer({ renderer: 'timestamp' }),
  user: Optional(Type.String()),
  node: Type.String({ description: 'Node that performs the undo.' }),
  text: Type.String({ description: 'What the action did.' }),
  changes: Type.Array(Type.String(), {
    description: 'Lines that the action removed (-) and added (+), as in the timeline.',
  }),
  note: Optional(Type.String({ description: 'What the undo does besides, or cannot bring back.' })),
  blocked: Optional(Type.String({ description: 'Why the action cannot be undone now.' })),
  texts: Texts(),
});
export type UndoableAction = Static<typeof Action>;

export const undoList = defineMethod({
  id: 'undo.list',
  verb: 'GET',
  path: '/cluster/undo',
  description:
    "The caller's reversible actions that have not been undone, newest first. Destructive ones that cannot be undone are listed as blocked. With id, that action of any user.",
  params: Type.Object({
    id: Optional(id),
    limit: Optional(Type.Integer({ minimum: 1, maximum: 100, default: 20 })),
  }),
  returns: Type.Array(Action),
  permission: { user: 'all' },
  extension: true,
});

export const undoRun = defineMethod({
  id: 'undo.run',
  verb: 'POST',
  path: '/nodes/{node}/undo',
  description:
    'Reverts an action with ordinary requests of the caller. Fails if one of its settings has changed since.',
  params: Type.Object({ node: Node(), id }),
  returns: Type.Object({
    upid: Optional(Type.String({ description: 'Task that completes the undo.' })),
    trial: Optional(Bit()),
  }),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
});
