/**
 * Translates server and API validation messages by ID (see packages/api/src/text.ts). The Japanese catalog
 * covers all messages. The English catalog only replaces messages whose original wording is fixed by the
 * public API and intended for programs.
 */
import { type AnyText, localize } from '@ryokan/api/text.ts';
import type { Language } from '../util/preferences.ts';

type MessageCatalog = Readonly<Record<string, string>>;

const loaders: Readonly<Record<Language, () => Promise<MessageCatalog>>> = {
  en: async () => (await import('./en/messages.ts')).messages,
  ja: async () => (await import('./ja/messages.ts')).messages,
};

let catalog: MessageCatalog = {};

/** Loads the message catalog for a language. Returns a function that activates it. */
export async function loadMessages(language: Language): Promise<() => void> {
  const loaded = await loaders[language]();
  return () => {
    catalog = loaded;
  };
}

/** Returns a message in the current UI language. */
export const localized = (text: AnyText): string => withFinalPeriod(localize(text, catalog).trim());

/**
 * Adds a final period to a message with several sentences. English messages omit it because the CLI prints
 * them as they are. No period is added if the last sentence contains a colon, because a command or program
 * output may follow it.
 */
function withFinalPeriod(text: string): string {
  const last = text.lastIndexOf('. ');
  const isSentence = last > 0 && /^[A-Z'"]/.test(text.slice(last + 2)) && !/[:\n]/.test(text.slice(last));
  return isSentence && /[\w)'"]$/.test(text) ? `${text}.` : text;
}
