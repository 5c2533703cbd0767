import { type PlainKey, useT } from '../i18n/index.ts';

/**
 * Translation keys for the default comments that the server generates. A comment that a user has edited no
 * longer matches and is not translated.
 */
const builtinComments: Readonly<Record<string, PlainKey>> = {
  'Linux PAM standard authentication': 'comment.pam',
  'Ryokan authentication server': 'comment.pve',
  'Created at first start': 'comment.firstUser',
  'Email to root@pam': 'comment.mailToRoot',
};

/** Returns a function that translates server-generated comments and leaves all other comments unchanged. */
export function useComment(): (comment: string | undefined) => string {
  const t = useT();
  return (comment = '') => {
    const key = Object.hasOwn(builtinComments, comment) ? builtinComments[comment] : undefined;
    return key ? t(key) : comment;
  };
}
