/**
 * Converts guest config values to the JSON types that Proxmox VE returns. Go clients assert these types, and
 * crash on others.
 */
import type { PendingRows } from '@ryokan/api/methods/guests/pending-rows.ts';
import { lxcConfigFields } from '@ryokan/api/schema/lxc-config.ts';
import { qemuConfigFields } from '@ryokan/api/schema/qemu-config.ts';
import type { Static, TSchema } from '@ryokan/api/schema/types.ts';
import { shownValue } from './config-change.ts';
import type { ConfigProperties } from './config-file.ts';

type GuestType = 'qemu' | 'lxc';

const fields: Readonly<Record<GuestType, Readonly<Record<string, TSchema>>>> = {
  qemu: qemuConfigFields,
  lxc: lxcConfigFields,
};

/**
 * Integers and booleans become numbers. Decimal options such as `cpulimit` stay strings, although the schema
 * calls them numbers. The notes of a container end with one line break, and those of a VM with none.
 */
function responseValue(type: GuestType, key: string, text: string): string | number {
  if (key === 'description') return type === 'lxc' ? `${withoutFinalBreaks(text)}\n` : text.trimEnd();
  const kind = key === 'snaptime' ? 'integer' : fields[type][key]?.type;
  if (kind === 'boolean' && /^(?:on|yes|true)$/i.test(text)) return 1;
  if (kind === 'boolean' && /^(?:off|no|false)$/i.test(text)) return 0;
  return (kind === 'boolean' || kind === 'integer') && /^-?\d+$/.test(text)
    ? Number(text)
    : shownValue(key, text);
}

function withoutFinalBreaks(text: string): string {
  const lines = text.split('\n');
  return lines.slice(0, lines.findLastIndex((line) => line !== '') + 1).join('\n');
}

export const configResponse = (
  type: GuestType,
  properties: ConfigProperties,
): Record<string, string | number> =>
  Object.fromEntries(Object.entries(properties).map(([key, text]) => [key, responseValue(type, key, text)]));

/** Gives the values of the `pending` view the same types as in the config. */
export const pendingResponse = (
  type: GuestType,
  rows: Static<typeof PendingRows>,
): Static<typeof PendingRows> =>
  rows.map((row) => ({
    ...row,
    ...(row.value === undefined ? {} : { value: responseValue(type, row.key, String(row.value)) }),
    ...(row.pending === undefined ? {} : { pending: responseValue(type, row.key, String(row.pending)) }),
  }));
