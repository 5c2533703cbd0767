/** Handlers that describe the storage types, including those of third-party drivers. */
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  pluginIndex,
  storagePluginIndex,
  storagePluginList,
  storagePluginRead,
} from '@ryokan/api/methods/storage/storage-plugins.ts';
import { propertyStringFields } from '@ryokan/api/schema/property-string.ts';
import {
  allStorageOptions,
  storageTypes as builtinTypes,
  isFixedOption,
  storageTypeInfo,
} from '@ryokan/api/schema/storage-types.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { newContentOnThisNode } from '../../../storage/core/config/definitions.ts';
import { requireStorageType, storageTypes } from '../../../storage/core/registry.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function storagePluginHandlers(table: HandlerTable): void {
  table.on(pluginIndex, () => childrenOf(pluginIndex, 'subdir'));
  table.on(storagePluginIndex, () => childrenOf(storagePluginIndex, 'subdir'));
  table.on(storagePluginList, ({ origin }) =>
    Object.keys(storageTypes)
      .sort()
      .map(describeStorageType)
      .filter((plugin) => origin === undefined || plugin.origin === origin),
  );
  table.on(storagePluginRead, ({ type }) => describeStorageType(type));
}

const optionSchemas: Readonly<Record<string, TSchema>> = allStorageOptions;

export function describeStorageType(type: string): ResultOf<typeof storagePluginRead> {
  const { options, required, content } = requireStorageType(storageTypes, type);
  const schema = options.map((option) => [
    option,
    {
      ...describeOption(optionSchemas[option], required.includes(option)),
      ...(isFixedOption(option) ? { fixed: 1 } : {}),
    },
  ]);
  return {
    type,
    origin: Object.hasOwn(builtinTypes, type) ? 'builtin' : 'custom',
    'display-name': storageTypeInfo(type)?.title ?? type,
    content: { supported: [...content], default: newContentOnThisNode(type) },
    schema: Object.fromEntries(schema),
  };
}

const keywords = 'type description default enum format pattern minimum maximum maxLength'.split(' ');

/** Converts a schema to the dialect of Proxmox VE: booleans are 0 or 1, and `format` holds the fields of a property string. */
function describeOption(schema: TSchema | undefined, isRequired: boolean): Record<string, unknown> {
  const known = Object.entries(schema ?? {}).filter(([key]) => keywords.includes(key));
  const fields = schema && propertyStringFields(schema);
  const format = Object.entries(fields?.properties ?? {}).map(([name, field]) => [
    name,
    describeOption(field, fields?.required?.includes(name) === true),
  ]);
  return {
    ...Object.fromEntries(
      known.map(([key, value]) => [key, typeof value === 'boolean' ? Number(value) : value]),
    ),
    ...(fields ? { format: Object.fromEntries(format) } : {}),
    ...(isRequired ? {} : { optional: 1 }),
    ...(schema?.secret === true ? { sensitive: 1 } : {}),
  };
}
