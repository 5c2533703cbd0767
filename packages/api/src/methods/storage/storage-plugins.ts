/** API methods that describe the storage types of a node, so that clients can build their forms. */
import { defineMethod } from '../../method.ts';
import { Enum, Subdirs, Type } from '../../schema/types.ts';

const read = { verb: 'GET', permission: { user: 'all' } } as const;
const origin = () =>
  Enum(['builtin', 'custom'], { description: 'builtin: part of the product; custom: a third-party driver.' });

export const pluginIndex = defineMethod({
  ...read,
  id: 'plugins.index',
  path: '/plugins',
  description: 'Lists the paths below /plugins.',
  params: Type.Object({}),
  returns: Subdirs(),
});

export const storagePluginIndex = defineMethod({
  ...read,
  id: 'plugins.storage.index',
  path: '/plugins/storage',
  description: 'Lists the paths below /plugins/storage.',
  params: Type.Object({}),
  returns: Subdirs(),
});

const StoragePlugin = Type.Object({
  type: Type.String(),
  origin: origin(),
  'display-name': Type.String(),
  content: Type.Object({ supported: Type.Array(Type.String()), default: Type.Array(Type.String()) }),
  schema: Type.Record(Type.String(), Type.Unknown(), {
    description: 'JSON schema of each option, with the flags optional, fixed and sensitive.',
  }),
});

export const storagePluginList = defineMethod({
  ...read,
  id: 'plugins.storage.list',
  path: '/plugins/storage/plugin',
  description: 'Storage types with their content types and options.',
  params: Type.Object({ origin: Type.Optional(origin()) }),
  returns: Type.Array(StoragePlugin),
});

export const storagePluginRead = defineMethod({
  ...read,
  id: 'plugins.storage.read',
  path: '/plugins/storage/plugin/{type}',
  description: 'Content types and options of one storage type.',
  params: Type.Object({ type: Type.String({ maxLength: 64, description: 'Storage type.' }) }),
  returns: StoragePlugin,
});
