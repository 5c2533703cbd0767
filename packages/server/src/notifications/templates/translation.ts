/** Translates a notification into the language of its target. */
import { pathToFileURL } from 'node:url';
import { localize, textIn } from '@ryokan/api/text.ts';
import { type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import { installedPath } from '../../host/install-layout.ts';
import type { NotificationEvent } from '../match.ts';

type Catalog = Readonly<Record<string, string>>;

const maxSubjectLength = 150;

export const wantsJapanese = (target: Section): boolean => sectionValue(target, 'language') === 'ja';

/** Loads the Web UI's translations, which the build bundles. */
export async function japaneseCatalog(): Promise<Catalog> {
  const loaded: { messages: Catalog } = await import(pathToFileURL(installedPath('messages-ja.js')).href);
  return loaded.messages;
}

export function translateEvent(event: NotificationEvent, catalog: Catalog): NotificationEvent {
  const translate = (key: 'subject' | 'text') => localize(textIn(event, key) ?? '', catalog);
  const subject = translate('subject').replace(/\s+/g, ' ');
  return {
    ...event,
    subject: subject.length > maxSubjectLength ? `${subject.slice(0, maxSubjectLength)}…` : subject,
    text: translate('text'),
  };
}
