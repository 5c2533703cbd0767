/** Creates, changes and removes resource mappings. See core/mappings.ts for reading them. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { dirMapFields } from '@ryokan/api/schema/mapping.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { msg } from '@ryokan/api/text.ts';
import { changeSections, sectionValues, withValues } from '../config-store/documents/section-document.ts';
import { grantGuestFolder } from '../storage/core/config/allowed-directories.ts';
import type { GuestServices } from './core/guest-services.ts';
import {
  assertMappingConsistent,
  type MappingKind,
  mappingPath,
  mappings,
  requireMapping,
} from './core/mappings.ts';

export const mappingFlags = ['mdev', 'live-migration-capable'] as const;

interface Values {
  readonly id: string;
  readonly description?: string | undefined;
  readonly map?: readonly string[] | undefined;
  readonly mdev?: boolean | undefined;
  readonly 'live-migration-capable'?: boolean | undefined;
}

/** Converts the request's values to config lines. Keys that the request omits are left unchanged. */
function linesOf(kind: MappingKind, values: Values): Record<string, readonly string[]> {
  const { description, map } = values;
  if (map) assertMappingConsistent(kind, map);
  const given = mappingFlags.filter((key) => values[key] !== undefined);
  return {
    ...(description === undefined ? {} : { description: [encodeURIComponent(description)] }),
    ...(map === undefined ? {} : { map }),
    ...Object.fromEntries(given.map((key) => [key, [values[key] ? '1' : '0']])),
  };
}

/**
 * A directory mapping exposes host directories to guests, so check that the caller may grant each of them.
 */
async function authorizeDirectories(
  kind: MappingKind,
  services: GuestServices,
  { id, map }: Values,
  author: string,
): Promise<void> {
  if (kind !== 'dir') return;
  const present = mappings(services.store, kind).find((mapping) => mapping.id === id);
  for (const text of map ?? (present ? sectionValues(present, 'map') : []))
    await grantGuestFolder(services, parsePropertyString(dirMapFields, text).path, author);
}

export async function createMapping(
  kind: MappingKind,
  services: GuestServices,
  values: Values,
  author: string,
): Promise<void> {
  const { store } = services;
  await authorizeDirectories(kind, services, values, author);
  await changeSections(store, mappingPath[kind], { author }, (sections) => {
    if (sections.some(({ id }) => id === values.id))
      throw new RyokanError(
        'exists',
        msg`[mapping.exists] ${kind} ID '${values.id}' already defined: a mapping with this ID already exists`,
      );
    return [...sections, withValues({ id: values.id, lines: [] }, linesOf(kind, values))];
  });
}

export async function changeMapping(
  kind: MappingKind,
  services: GuestServices,
  values: Values & { readonly delete?: string | undefined; readonly digest?: string | undefined },
  author: string,
): Promise<void> {
  const { store } = services;
  await authorizeDirectories(kind, services, values, author);
  const removed = splitList(values.delete ?? '');
  const fixed = removed.find((key) => key !== 'description' && !mappingFlags.some((flag) => flag === key));
  if (fixed !== undefined)
    throw new ParameterError({ delete: msg`[config.notRemovable] '${fixed}' cannot be removed` });
  const { digest } = values;
  await changeSections(store, mappingPath[kind], { author, digest }, (sections) => {
    requireMapping(store, kind, values.id);
    const lines = { ...linesOf(kind, values), ...Object.fromEntries(removed.map((key) => [key, undefined])) };
    return sections.map((section) => (section.id === values.id ? withValues(section, lines) : section));
  });
}

export async function removeMapping(
  kind: MappingKind,
  { store }: GuestServices,
  id: string,
  author: string,
): Promise<void> {
  requireMapping(store, kind, id);
  await changeSections(store, mappingPath[kind], { author }, (sections) =>
    sections.filter((section) => section.id !== id),
  );
}
