/** Looks up the traits that the config schemas declare. The server and the Web UI derive their lists from these. */
import { lxcStoredFields } from '../lxc-config.ts';
import { qemuStoredFields } from '../qemu-config.ts';
import { declaredTraits, type OptionTraits } from './declare.ts';

type GuestType = 'qemu' | 'lxc';

const tableOf = (fields: Readonly<Record<string, object>>): ReadonlyMap<string, OptionTraits> =>
  new Map(Object.entries(fields).map(([key, schema]) => [key, declaredTraits(schema)]));

export const optionTraits = { qemu: tableOf(qemuStoredFields), lxc: tableOf(lxcStoredFields) };

/** An unknown key has no traits. */
export const traitsOf = (type: GuestType, key: string): OptionTraits => optionTraits[type].get(key) ?? {};

/** Returns the matching config keys, in the order of the schema. */
export const keysWhere = (
  type: GuestType,
  matches: (traits: OptionTraits) => boolean | undefined,
): string[] => [...optionTraits[type]].flatMap(([key, traits]) => (matches(traits) ? key : []));

export const isArchived = (type: GuestType, key: string): boolean => traitsOf(type, key).archive !== 'omit';
