/** Converts the spellings that Proxmox VE accepts in a guest config to the one that all other code expects. */
import { lxcStoredFields } from '@ryokan/api/schema/lxc-config.ts';
import { qemuStoredFields } from '@ryokan/api/schema/qemu-config.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { normalizeBoolean } from '../../../config-store/documents/file-text.ts';

/** No key is a boolean for one guest type and something else for the other, so one table serves both. */
const schemas = new Map(
  Object.entries({ ...lxcStoredFields, ...qemuStoredFields } as unknown as Readonly<Record<string, TSchema>>),
);

/** Separator in the legacy format, which stores all variables in a single `env` line. */
const legacyEnvSeparator = '\\0';

export function decodeGuestValue(key: string, text: string): string {
  if (key === 'env') return text.replaceAll(legacyEnvSeparator, '\0');
  const schema = schemas.get(key);
  if (schema?.type === 'boolean') return normalizeBoolean(text);
  if (schema?.enum) return /^"(.*)"$/.exec(text)?.[1] ?? text;
  // A disk size may be written as 32GiB.
  return schema?.propertyString ? text.replace(/(,size=[\d.]+[KMGT])iB(?=,|$)/, '$1') : text;
}
