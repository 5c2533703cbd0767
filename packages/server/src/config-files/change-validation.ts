/** Reads back each change that a user makes to a config, so that no method can store what its readers would reject. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { joinTexts, msg } from '@ryokan/api/text.ts';
import type { TransactionHook } from '../config-store/hooks/transaction-hooks.ts';
import { parseGuestPath } from '../guests/core/guest-store.ts';
import { fileProblems } from './validate.ts';

/**
 * Refuses a transaction that adds an error to a document. What the product does on its own, such as a failover or a
 * join, has no user as its author. It carries existing content along, and an old typo must not block it.
 */
export const rejectInvalidChanges: TransactionHook = ({ options, writes, before }) => {
  if (options.recordsFact || !options.author?.includes('@')) return;
  for (const { path, text } of writes) {
    const previous = before.get(path)?.text;
    if (text === null || text === previous || (parseGuestPath(path) && isCarriedOver(previous))) continue;
    const errors = errorsIn(path, text);
    if (errors.length === 0) continue;
    // A rewrite moves and reformats lines, so only its reason identifies an earlier error.
    const earlier = previous === undefined ? [] : errorsIn(path, previous).map(String);
    const added = errors.filter((reason) => {
      const index = earlier.indexOf(String(reason));
      if (index >= 0) earlier.splice(index, 1);
      return index < 0;
    });
    if (added.length > 0)
      throw new RyokanError(
        'parameter',
        msg`[config.changeInvalid] the change was not saved, because '${path}' would be invalid: ${joinTexts(added, '; ')}`,
      );
  }
};

/** A new or locked guest gets its config from a backup, a snapshot or another node, and must get it as it is. */
const isCarriedOver = (previous: string | undefined): boolean =>
  previous === undefined || /^lock:/m.test(previous);

const errorsIn = (path: string, text: string) =>
  fileProblems(path, text).flatMap(({ reason, isTolerated }) => (isTolerated ? [] : [reason]));
