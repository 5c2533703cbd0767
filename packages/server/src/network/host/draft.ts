/**
 * Manages /etc/network/interfaces and its draft, `interfaces.new`. Edits go to the draft and take effect only
 * when applied. Unlike in Proxmox VE, a draft is never activated at boot.
 */
import { readdirSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { readTextIfPresent } from '../../host/files.ts';
import { systemFile, writeSystemFile } from '../../host/system-files.ts';
import { InterfacesFile } from '../interfaces-file.ts';
import { definitionsIn, type InterfaceDefinition } from './definition.ts';
import { keepGuestPorts } from './edit.ts';

export const interfacesPath = (): string => systemFile('network/interfaces');
export const draftPath = (): string => `${interfacesPath()}.new`;

export interface NetworkFiles {
  /** Text of the active config, or undefined if the file does not exist. */
  readonly current: string | undefined;
  /** Text of the draft, or undefined if there are no pending changes. */
  readonly draft: string | undefined;
}

export function readNetworkFiles(): NetworkFiles {
  const current = readTextIfPresent(interfacesPath());
  const draft = readTextIfPresent(draftPath());
  return { current, draft: draft === current ? undefined : draft };
}

/** Edits the draft, which starts as a copy of the active config. Rejects if `edit` throws. */
export async function changeDraft(edit: (file: InterfacesFile) => void): Promise<void> {
  const { current, draft } = readNetworkFiles();
  const file = InterfacesFile.parse(draft ?? current ?? '');
  edit(file);
  keepGuestPorts(file);
  const text = file.toString();
  if (text === current) discardDraft();
  else await writeSystemFile(draftPath(), text);
}

export function discardDraft(): void {
  rmSync(draftPath(), { force: true });
}

/**
 * Returns the interfaces defined in files included by `source` and `source-directory`. They are displayed but
 * can only be edited manually.
 */
export function sourcedDefinitions(
  file: InterfacesFile,
): (InterfaceDefinition & { readonly file: string })[] {
  return sourcedFiles(file).flatMap((path) =>
    definitionsIn(InterfacesFile.parse(readTextIfPresent(path) ?? '')).map((definition) => ({
      ...definition,
      file: path,
    })),
  );
}

function sourcedFiles(file: InterfacesFile): string[] {
  return file.stanzas().flatMap((stanza) => {
    if (stanza.kind !== 'list' || !stanza.keyword.startsWith('source')) return [];
    const isFolder = stanza.keyword !== 'source';
    return stanza.words.flatMap((word) => expandGlob(isFolder ? join(word, '*') : word));
  });
}

/**
 * Expands a glob with `*` and `?` in its last component. Relative patterns are resolved against the main
 * file's directory.
 */
function expandGlob(pattern: string): string[] {
  const path = pattern.startsWith('/etc/')
    ? systemFile(pattern.slice('/etc/'.length))
    : join(pattern.startsWith('/') ? '/' : dirname(interfacesPath()), pattern);
  if (!/[*?]/.test(path)) return [path];
  const escaped = basename(path).replace(/[.+^${}()|[\]\\]/g, '\\$&');
  const name = new RegExp(`^${escaped.replaceAll('*', '.*').replaceAll('?', '.')}$`);
  try {
    return readdirSync(dirname(path))
      .filter((entry) => name.test(entry) && !entry.startsWith('.') && !entry.endsWith('~'))
      .sort()
      .map((entry) => join(dirname(path), entry));
  } catch {
    return [];
  }
}
