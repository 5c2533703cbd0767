/**
 * Translates server and API validation messages by ID (see packages/api/src/text.ts). The Japanese catalog
 * covers all messages. The English catalog covers only messages whose wording the public API fixes for use by
 * programs, and replaces them with friendlier text.
 */
import { type AnyText, capitalized, localize, Text } from '@ryokan/api/text.ts';
import type { Language } from '../util/preferences.ts';

type MessageCatalog = Readonly<Record<string, string>>;

const loaders: Readonly<Record<Language, () => Promise<MessageCatalog>>> = {
  en: async () => (await import('./en/messages.ts')).messages,
  ja: async () => (await import('./ja/messages.ts')).messages,
};

let catalog: MessageCatalog = {};
let isEnglish = true;

/** Loads the message catalog for a language. Returns a function that activates it. */
export async function loadMessages(language: Language): Promise<() => void> {
  const loaded = await loaders[language]();
  return () => {
    catalog = loaded;
    isEnglish = language === 'en';
  };
}

/** Returns a line of a log in the current UI language. */
export const localizedLine = (text: AnyText): string => withFinalPeriod(localize(text, catalog).trim());

/** Returns a message in the current UI language. It begins with a capital, although errors do not. */
export function localized(text: AnyText): string {
  const line = localizedLine(text);
  return isEnglish && text instanceof Text ? String(capitalized(new Text(text.id, line, text.values))) : line;
}

/**
 * Adds a final period to a message with several sentences. Error messages have no final period,
 * because the CLI prints them unchanged. No period is added if the last sentence contains a colon, because a
 * command or program output may follow the colon.
 */
function withFinalPeriod(text: string): string {
  const last = text.lastIndexOf('. ');
  const isSentence = last > 0 && /^[A-Z'"]/.test(text.slice(last + 2)) && !/[:\n]/.test(text.slice(last));
  return isSentence && /[\w)'"]$/.test(text) ? `${text}.` : text;
}
