/**
 * Validates the names of files added to a storage. The extension determines the file type, and unknown
 * extensions are rejected.
 */
import {
  extensionHelp,
  type FileContent,
  type PackedFormat,
  packedFormat,
  tryParseFileName,
} from '@ryokan/api/schema/volume-id.ts';
import type { Translate } from '../i18n/index.ts';

export const isFileName = (content: FileContent, name: string): boolean =>
  tryParseFileName(content, name) !== undefined;

/** Returns the help text and validation error for the file name field. */
export function fileNameHelp(
  content: FileContent,
  name: string,
  t: Translate,
): { help: string; problem: string | undefined } {
  const endings = extensionHelp[content].replace(' or ', ', ');
  return {
    help: t('upload.endings', { endings }),
    problem: name === '' || isFileName(content, name) ? undefined : t('upload.badName', { endings }),
  };
}

/** Removes a compression extension that `content` does not allow, as in `opnsense.iso.bz2`. */
export const storedFileName = (content: FileContent, name: string): string =>
  packedFormat(name) && !isFileName(content, name) ? name.slice(0, name.lastIndexOf('.')) : name;

/** Returns the compression to undo if the file at the URL or name `source` is stored without that extension. */
export function compressionToUndo(source: string, stored: string): Exclude<PackedFormat, 'tar'> | undefined {
  const packing = packedFormat(source.replace(/[?#].*/, ''));
  return packing === 'tar' || packedFormat(stored) ? undefined : packing;
}
