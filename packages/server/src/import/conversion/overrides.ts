/** Applies the user's changes to the config of a guest that is being imported. The source is never changed. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { lxcStoredFields } from '@ryokan/api/schema/lxc-config.ts';
import { qemuStoredFields } from '@ryokan/api/schema/qemu-config.ts';
import { netModels } from '@ryokan/api/schema/qemu-net.ts';
import { normalizeSshKeysOption } from '@ryokan/api/schema/ssh-keys.ts';
import { maskSecret } from '@ryokan/api/secrets/secrets.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { secretGuestFields } from '../../guests/core/config/config-secrets.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { printable } from '../../util/text/printable.ts';
import type { SourceNote } from '../assistant/source.ts';
import { blocker } from './notes.ts';
import { isValidValue } from './options.ts';

/** Entries have the form `[GUEST:]KEY=VALUE` or `[GUEST:]KEY`. An entry without a guest applies to all guests. */
export interface OverrideParams {
  readonly set?: readonly string[] | undefined;
  readonly omit?: readonly string[] | undefined;
  readonly copy?: readonly string[] | undefined;
}

export interface Overrides {
  readonly set: ReadonlyMap<string, string>;
  readonly omit: readonly string[];
  /** Keys of the host folders and disks whose data is copied. */
  readonly copy: readonly string[];
}

/** The ID of a guest can be a path with any characters, and a value can contain colons. */
function parseEntry(entry: string, hasValue: boolean) {
  const pattern = hasValue ? /^(?:(.+?):)??([a-z][\w-]*)=(.*)$/s : /^(?:(.+):)?([a-z][\w-]*)$/s;
  const [, guest, key = '', value = ''] = pattern.exec(entry) ?? [];
  return { guest, key, value };
}

const parseEntries = (params: OverrideParams, name: keyof OverrideParams) =>
  (params[name] ?? []).map((entry) => parseEntry(entry, name === 'set'));

/** Throws for an entry of another guest, because a mistyped ID would import a guest without its change. */
export function assertOverridesMatch(params: OverrideParams, guests: readonly string[]): void {
  for (const name of ['set', 'omit', 'copy'] as const)
    for (const { guest } of parseEntries(params, name))
      if (guest !== undefined && !guests.includes(guest))
        throw new RyokanError(
          'parameter',
          msg`[conversion.otherGuest] --${name} names the guest '${printable(guest)}', which is not selected. Check its ID`,
          { context: { key: name } },
        );
}

/** An entry that names the guest takes precedence over one for all guests. */
export function overridesOf(params: OverrideParams, id: string): Overrides {
  const [set = [], omit = [], copy = []] = (['set', 'omit', 'copy'] as const).map((name) =>
    parseEntries(params, name),
  );
  const ownKeys = (entries: typeof set) => entries.flatMap(({ guest, key }) => (guest === id ? key : []));
  const applying = (entries: typeof set, outranking: typeof set) =>
    entries.filter(({ guest, key }) => guest === id || (!guest && !ownKeys(outranking).includes(key)));
  return {
    set: new Map(applying(set, [...set, ...omit]).map(({ key, value }) => [key, value])),
    omit: applying(omit, [...set, ...copy]).map(({ key }) => key),
    copy: applying(copy, omit).map(({ key }) => key),
  };
}

/** Keys that hold state, or that need a review on this node before they run anything. */
const reservedKeys =
  /^(?:lock|parent|digest|meta|vmstate|snap\w+|running[\w-]+|unused\d+|hookscript|lxc|cdrom)$/;
const macAddress = /(?:[\da-f]{2}:){5}[\da-f]{2}/i;

const membersOf = (text: string): [string, string][] =>
  text
    .split(',')
    .filter(Boolean)
    .map((part) => [/^(?!file=|volume=)([\w-]+)=/.exec(part)?.[1] ?? '', part]);

/** Returns the volume ID or path in the value of a drive or mount point. */
export const volumeIn = (text: string): string =>
  (new Map(membersOf(text)).get('') ?? '').replace(/^(?:file|volume)=/, '');

/** Returns true if the value of a network device has its required member: the model, or the name in a container. */
export const isCompleteNet = (type: GuestType, text: string): boolean =>
  membersOf(text).some(([name]) =>
    type === 'qemu' ? name === '' || name === 'model' || isModel(name) : name === 'name',
  );

const isModel = (name: string): boolean => (netModels as readonly string[]).includes(name);

/** Expands the short form `virtio=MAC`, so that the address can be replaced on its own. */
const netMembersOf = (text: string): [string, string][] =>
  membersOf(text).flatMap(([name, part]) =>
    isModel(name) ? membersOf(`${name},macaddr${part.slice(name.length)}`) : [[name, part]],
  );

/**
 * A drive, mount point or incomplete network device keeps the members that `text` does not name. A complete network
 * device keeps only its MAC address.
 */
function mergedValue(type: GuestType, key: string, before: string, text: string): string {
  if (/^net\d+$/.test(key)) {
    if (!isCompleteNet(type, text))
      return [...new Map([...netMembersOf(before), ...membersOf(text)]).values()].join(',');
    const [address] = macAddress.exec(text) ? [] : (macAddress.exec(before) ?? []);
    return address ? `${text},${type === 'qemu' ? 'macaddr' : 'hwaddr'}=${address}` : text;
  }
  if (!guestDrivers[type].config.isVolumeKey(key)) return text;
  const describesOldVolume = (name: string) => /^(?:format|size|shared|import-.*)$/.test(name);
  const kept = membersOf(before).filter(([name]) => !volumeIn(text) || !describesOldVolume(name));
  return [...new Map([...kept, ...membersOf(text)]).values()].join(',');
}

export interface OverriddenConfig {
  readonly config: ConfigProperties;
  /** The keys that the user has set or omitted. */
  readonly overridden: readonly string[];
  readonly notes: readonly SourceNote[];
}

/** `fixedKeys` are further keys that this kind of import cannot change. */
export function applyOverrides(
  type: GuestType,
  source: ConfigProperties,
  { set, omit }: Pick<Overrides, 'set' | 'omit'>,
  fixedKeys: readonly string[] = [],
): OverriddenConfig {
  const config = { ...source } as Record<string, string>;
  const overridden: string[] = [];
  const notes: SourceNote[] = [];
  for (const key of new Set([...set.keys(), ...omit])) {
    const text = set.get(key);
    try {
      if (fixedKeys.includes(key) || (text !== undefined && reservedKeys.test(key)))
        throw refusal(msg`[conversion.fixedKey] an import cannot change this option`);
      if (text !== undefined && omit.includes(key))
        throw refusal(msg`[conversion.setAndOmitted] the option is both set and omitted. Choose one`);
      if (text === undefined) delete config[key];
      else config[key] = checkedValue(type, key, mergedValue(type, key, source[key] ?? '', text));
      overridden.push(key);
      notes.push(changeNote(key, source[key], config[key]));
    } catch (error) {
      notes.push(blocker(textOf(error), key));
    }
  }
  return { config, overridden, notes };
}

const refusal = (message: AnyText) => new RyokanError('parameter', message);

function checkedValue(type: GuestType, key: string, text: string): string {
  if (!Object.hasOwn(type === 'qemu' ? qemuStoredFields : lxcStoredFields, key))
    throw refusal(msg`[conversion.unknownKey] this type of guest has no such option. Check its spelling`);
  if (!isValidValue(type, key, text, true) || /(?:^|,)import-from=/.test(text))
    throw refusal(
      msg`[conversion.invalidOverride] '${shown(key, text)}' is not a valid value for this option`,
    );
  return key === 'sshkeys' ? normalizeSshKeysOption(text) : text;
}

/** Notes reach the task log, which auditors read. */
export const shown = (key: string, text: string): string =>
  printable(maskSecret(secretGuestFields[key], text));

function changeNote(key: string, before: string | undefined, after: string | undefined): SourceNote {
  if (after !== undefined)
    return {
      level: 'info',
      key,
      message: msg`[conversion.set] Set to '${shown(key, after)}' as requested.`,
    };
  return before === undefined
    ? {
        level: 'warning',
        key,
        message: msg`[conversion.nothingToOmit] The guest has no such option to omit.`,
      }
    : {
        level: 'info',
        key,
        message: msg`[conversion.omitted] '${shown(key, before)}' is omitted as requested.`,
      };
}
