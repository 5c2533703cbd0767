/** Parameters and results that the methods for cluster membership share. */
import { PropertyString } from '../../schema/property-string.ts';
import { Enum, Format, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

const linkFields = Type.Object({
  address: Format('address', { defaultKey: true }),
  priority: Optional(Type.Integer({ minimum: 0, maximum: 255, default: 0 })),
});
export const links = {
  link0: Optional(
    PropertyString(linkFields, {
      description: 'Address at which the other nodes reach this node. Default: the address of its API.',
    }),
  ),
  link1: Optional(
    PropertyString(linkFields, {
      description:
        'Second address of this node, in another network. The nodes use it when the first one fails, so that the failure of one switch does not split the cluster.',
    }),
  ),
};
export const ignoredCorosyncParams = {
  nodeid: Optional(
    Type.Integer({
      minimum: 1,
      description: 'Accepted for compatibility; node IDs are assigned automatically.',
    }),
  ),
  votes: Optional(
    Type.Integer({ minimum: 0, description: 'Accepted for compatibility; each voting node has one vote.' }),
  ),
};

export const Message = Type.Object({
  text: Type.String(),
  message: Optional(
    Type.Unknown({ description: 'The text with its ID and values, for translation by clients.' }),
  ),
});
export const Checks = Type.Array(
  Type.Object({ state: Enum(['ok', 'warning', 'error']), ...Message.properties }),
);
