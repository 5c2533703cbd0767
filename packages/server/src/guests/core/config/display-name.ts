/**
 * Stores the option `display-name` as the first line of a guest's notes. Proxmox VE does not know the
 * key, but preserve notes byte for byte in configs, migrations and archives. Markdown does not render the line.
 */
import { checkValue } from '@ryokan/api/check-value.ts';
import { DisplayName } from '@ryokan/api/schema/types.ts';

type Properties = Record<string, string>;

const schema = DisplayName();
const firstLine = /^<!-- display-name: (.+) -->(?:\n|$)/;

/** Moves the display name from the notes to its key. An invalid name stays a note, so it cannot prevent a start. */
export function extractDisplayName(properties: Properties): void {
  const { description = '' } = properties;
  const [line = '', name] = firstLine.exec(description) ?? [];
  if (name === undefined || name !== name.trim() || checkValue(schema, name).error !== undefined) return;
  // A key that was written into the file by hand is newer than the note.
  properties['display-name'] ??= name;
  if (line === description) delete properties.description;
  else properties.description = description.slice(line.length);
}

export function embedDisplayName(properties: Readonly<Properties>): Readonly<Properties> {
  const { 'display-name': name = '', ...rest } = properties;
  if (name.trim() === '') return rest;
  const line = `<!-- display-name: ${name.trim()} -->`;
  return { ...rest, description: rest.description ? `${line}\n${rest.description}` : line };
}
