/**
 * Validates a config document before it is stored, using the same parsers as its readers. Documents that have
 * no reader may contain any text.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { userCfg } from '../access/access-documents.ts';
import { parseUserConfig } from '../access/user-config.ts';
import { parseConfigFile } from '../guests/core/config/config-file.ts';
import { parseGuestPath } from '../guests/core/guest-store.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { parseStorageConfig, storageConfigPath } from '../storage/storage-config.ts';

/** Throws if the document is invalid. The error describes each problem and its location. */
export function assertValidDocument(path: string, text: string): void {
  const guest = parseGuestPath(path);
  if (guest) {
    const { properties } = parseConfigFile(text, path);
    guestDrivers[guest.type].config.assertValid(properties, guest.vmid);
  }
  const problems =
    path === storageConfigPath
      ? parseStorageConfig(text).problems
      : path === userCfg
        ? parseUserConfig(text).problems
        : path === 'datacenter.cfg'
          ? optionProblems(text)
          : [];
  if (problems.length > 0) throw new RyokanError('parameter', problems.join('; '));
}

const optionProblems = (text: string): string[] =>
  text
    .split('\n')
    .flatMap((line, index) =>
      /^(#.*|[\w-]+: .*|\s*)$/.test(line) ? [] : [`datacenter.cfg line ${index + 1}: not 'option: value'`],
    );
