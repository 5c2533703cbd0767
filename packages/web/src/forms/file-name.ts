/**
 * Validates the names of files added to a storage. The extension determines the file type, and unknown
 * extensions are rejected.
 */
import { extensionHelp, type FileContent, tryParseFileName } from '@ryokan/api/schema/volume-id.ts';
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
