/**
 * Provides translations whose keys and placeholders are checked by the compiler. Each language's dictionary
 * is loaded on demand.
 */
import i18next, { type FormatterModule } from 'i18next';
import { initReactI18next, useTranslation } from 'react-i18next';
import { formatNumber } from '../util/format.ts';
import type { Language } from '../util/preferences.ts';
import { loadMessages } from './messages.ts';
import { type Dictionary, loadPart, type Part } from './parts.ts';

/** Collapses the plural keys `tasks.running_one` and `tasks.running_other` to `tasks.running`. */
type WithoutPlural<K> = K extends `${infer Base}_other` ? Base : K extends `${string}_one` ? never : K;
export type Key = WithoutPlural<keyof Dictionary>;

type TextOf<K> = K extends keyof Dictionary
  ? Dictionary[K]
  : `${K & string}_other` extends keyof Dictionary
    ? Dictionary[`${K & string}_other`]
    : never;
type Placeholders<S> = S extends `${string}{{${infer Name}}}${infer Rest}`
  ? Name | Placeholders<Rest>
  : never;
type Values<K> = [Placeholders<TextOf<K>>] extends [never]
  ? []
  : [values: Readonly<Record<Placeholders<TextOf<K>>, string | number>>];

/** Keys of strings without placeholders, which can be used in lookup tables. */
export type PlainKey = { [K in Key]: Values<K> extends [] ? K : never }[Key];

export type Translate = <K extends Key>(key: K, ...values: Values<K>) => string;

/** Dictionary parts that pages have requested. A language switch must load all of them. */
const requestedParts = new Set<Part>(['base']);

async function addPart(language: Language, part: Part): Promise<void> {
  i18next.addResourceBundle(language, 'translation', await loadPart(language, part), true, true);
}

/** Loads a dictionary part in the current language, and again if the language changes during the load. */
async function requestPart(part: Part): Promise<void> {
  if (requestedParts.has(part)) return;
  let language: Language;
  do {
    language = currentLanguage();
    await addPart(language, part);
  } while (language !== currentLanguage());
  requestedParts.add(part);
}

export async function loadTexts(parts: readonly Part[]): Promise<void> {
  await Promise.all(parts.map(requestPart));
}

/** Resolves once both a module and its texts have loaded. text-loading.ts wraps dynamic imports in this. */
export async function withTexts<M>(module: Promise<M>, parts: readonly Part[]): Promise<M> {
  return (await Promise.all([module, loadTexts(parts)]))[0];
}

/** Returns the translate function of any language, without switching to it. */
export async function loadTranslator(language: Language, parts: readonly Part[]): Promise<Translate> {
  await Promise.all(parts.map((part) => addPart(language, part)));
  return i18next.getFixedT(language) as unknown as Translate;
}

/** Formats counts for the locale, as in 1,000. Other numbers, such as VMIDs, stay as they are. */
const countFormatter: FormatterModule = {
  type: 'formatter',
  init: () => undefined,
  add: () => undefined,
  addCached: () => undefined,
  format: (value, _format, language = 'en', options) =>
    options?.interpolationkey === 'count' && typeof value === 'number'
      ? formatNumber(value, language)
      : String(value),
};

/** The most recently requested language. */
let requestedLanguage: Language | undefined;

/**
 * Loads a language if needed and switches to it, unless another language is requested before the load
 * finishes.
 */
export async function switchLanguage(language: Language): Promise<void> {
  requestedLanguage = language;
  if (!i18next.isInitialized) {
    await i18next
      .use(initReactI18next)
      .use(countFormatter)
      .init({
        lng: language,
        fallbackLng: false,
        keySeparator: false,
        nsSeparator: false,
        interpolation: {
          // React escapes what it renders.
          escapeValue: false,
          alwaysFormat: true,
        },
        // Browser tests fail on an error in the console.
        saveMissing: true,
        missingKeyHandler: (_languages, _namespace, key) => console.error(`no text for ${key}`),
        resources: {},
      });
  }
  const applyMessages = await loadMessages(language);
  // Loop because a page opened during the load may request more parts.
  for (let loaded = 0; loaded < requestedParts.size;) {
    loaded = requestedParts.size;
    await Promise.all([...requestedParts].map((part) => addPart(language, part)));
  }
  if (requestedLanguage !== language) return;
  applyMessages();
  await i18next.changeLanguage(language);
  document.documentElement.lang = language;
}

/**
 * Returns the translate function for the current language. The component re-renders when the language
 * changes.
 */
export function useT(): Translate {
  return useTranslation().t as unknown as Translate;
}

/** Translate function for use outside components, such as in toasts and errors. */
export const translate: Translate = ((key: string, values: Record<string, string | number> = {}) =>
  i18next.t(key, values)) as unknown as Translate;

/** Translates a key that was built at runtime. Returns undefined if the key does not exist. */
export function translateIfKnown(
  key: string,
  values: Record<string, string | number> = {},
): string | undefined {
  return i18next.exists(key) ? i18next.t(key, values) : undefined;
}

export function currentLanguage(): Language {
  return i18next.language === 'ja' ? 'ja' : 'en';
}
