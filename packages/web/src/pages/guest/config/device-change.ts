/**
 * Pure functions that build config values from form input. Options that the form does not show are preserved.
 */
import { formatPropertyString, propertyStringFields } from '@ryokan/api/schema/property-string.ts';
import { qemuConfigFields } from '@ryokan/api/schema/qemu-config.ts';
import type { QemuDrive } from '@ryokan/api/schema/qemu-drive.ts';
import { type QemuNet, qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import type { TObject, TSchema } from '@ryokan/api/schema/types.ts';
import { readDrive } from './config-model.ts';

const schemaOf = (key: string) => (qemuConfigFields as Record<string, TSchema>)[key];

/** Returns the schema of the options for a drive key, which depends on the bus. */
export function driveFields(key: string): TObject {
  const schema = schemaOf(key);
  const fields = schema && propertyStringFields(schema);
  if (!fields) throw new Error(`${key} is no drive`);
  return fields;
}

/** Serializes a drive for the given key, dropping options that its bus does not support. */
export function driveString(key: string, drive: Partial<QemuDrive>): string {
  const fields = driveFields(key);
  const known = Object.fromEntries(
    Object.entries(drive).filter(
      ([name, value]) => name in fields.properties && value !== undefined && value !== '',
    ),
  );
  return formatPropertyString(fields, known);
}

/** Returns the drive string with the given options changed. An undefined value removes the option. */
export function changeDrive(key: string, text: string, change: Partial<QemuDrive>): string {
  return driveString(key, { ...readDrive(key, text), ...change });
}

/** Serializes a network device in the short form that other tools use, as in `virtio=MAC,bridge=vmbr0,…`. */
export function netString(net: Partial<QemuNet> & { model: QemuNet['model'] }): string {
  const { model, macaddr, ...rest } = net;
  const known = Object.fromEntries(
    Object.entries(rest).filter(([, value]) => value !== undefined && value !== '' && value !== false),
  );
  const options = formatPropertyString(qemuNetFields, known as unknown as QemuNet);
  const netDevice = macaddr ? `${model}=${macaddr.toUpperCase()}` : model;
  return options ? `${netDevice},${options}` : netDevice;
}

/**
 * Returns the update parameters for a form: the changed values, plus a `delete` list of the keys that were
 * cleared. Returns undefined if nothing changed.
 */
export function changeOf(
  before: Readonly<Record<string, string | undefined>>,
  after: Readonly<Record<string, string>>,
): Record<string, string> | undefined {
  const change: Record<string, string> = {};
  const remove: string[] = [];
  for (const [key, value] of Object.entries(after)) {
    const text = value.trim();
    if (text === (before[key] ?? '')) continue;
    if (text === '') remove.push(key);
    else change[key] = text;
  }
  if (remove.length > 0) change.delete = remove.join(',');
  return Object.keys(change).length > 0 ? change : undefined;
}
