/** Builds the subject and body of a notification in a form that can be translated for each target. */
import { type AnyText, joinTexts, type Text, withTexts } from '@ryokan/api/text.ts';
import type { NotificationEvent } from '../match.ts';

export type Wording = Pick<NotificationEvent, 'subject' | 'text' | 'texts'>;

export const wording = (subject: Text, lines: readonly AnyText[]): Wording =>
  withTexts({ subject, text: joinTexts([...lines, ''], '\n') });
