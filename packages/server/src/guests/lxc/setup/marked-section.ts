/**
 * Edits the section that Ryokan manages inside a user's file. The section uses the same marker lines as
 * Proxmox VE.
 */

const begin = '# --- BEGIN PVE ---';
const end = '# --- END PVE ---';

/** Returns the text before and after the section, or undefined if there is no section. */
function split(text: string): { readonly before: string; readonly after: string } | undefined {
  const lines = text.split(/(?<=\n)/);
  const from = lines.findIndex((line) => line.trimEnd() === begin);
  if (from < 0) return undefined;
  const length = lines.slice(from).findIndex((line) => line.trimEnd() === end);
  // If the user deleted the end marker, do not treat the rest of the file as part of the section.
  const to = length < 0 ? from : from + length;
  return { before: lines.slice(0, from).join(''), after: lines.slice(to + 1).join('') };
}

/** Returns the lines between the markers, or undefined if there is no section. */
export function section(text: string): string | undefined {
  const parts = split(text);
  if (!parts) return undefined;
  const inner = text.slice(parts.before.length, text.length - parts.after.length);
  return inner
    .split(/(?<=\n)/)
    .filter((line) => ![begin, end].includes(line.trimEnd()))
    .join('');
}

/** Returns the text without the section. */
export function outsideSection(text: string): string {
  const parts = split(text);
  return parts ? parts.before + parts.after : text;
}

/** Applies `change` to the text before and after the section. */
export function aroundSection(text: string, change: (part: string) => string): string {
  const parts = split(text);
  if (!parts) return change(text);
  const inner = text.slice(parts.before.length, text.length - parts.after.length);
  return change(parts.before) + inner + change(parts.after);
}

/**
 * Replaces the section's content in place, or adds a new section at `place`. `content` must consist of
 * newline-terminated lines.
 */
export function withSection(text: string, content: string, place: 'top' | 'bottom'): string {
  const block = content === '' ? '' : `${begin}\n${content}${end}\n`;
  const parts = split(text);
  if (parts) return parts.before + block + parts.after;
  if (place === 'top') return block + text;
  return text === '' || text.endsWith('\n') ? text + block : `${text}\n${block}`;
}
