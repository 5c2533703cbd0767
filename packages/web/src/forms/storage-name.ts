/** Validates storage names with the same rule as the server. */
import type { Translate } from '../i18n/index.ts';

export const isStorageName = (name: string): boolean => /^[a-zA-Z][\w.-]*[a-zA-Z0-9]$/.test(name);

/**
 * Returns the help text and validation error for the name field. An incomplete name that could still become
 * valid is not an error.
 */
export const storageNameHelp = (name: string, t: Translate) => ({
  help: t('storage.nameHelp'),
  problem: /^([a-zA-Z][\w.-]*)?$/.test(name) ? undefined : t('storage.nameHelp'),
});
