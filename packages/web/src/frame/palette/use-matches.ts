/** Searches all sources of the palette. The other language and the manual are loaded only when the user types. */

import { siteGuests } from '@ryokan/api/methods/sites/sites.ts';
import { useQuery } from '@tanstack/react-query';
import { useMemo } from 'react';
import { useLocation } from 'react-router';
import { useResources } from '../../api/hooks.ts';
import { useCan } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { hasAreaPrivilege } from '../../api/session.ts';
import { currentLanguage, loadTranslator, type Translate, useT } from '../../i18n/index.ts';
import { allParts } from '../../i18n/parts.ts';
import { loadIndex, type Section, search } from '../../manual/search.ts';
import { useMayCreateGuest } from '../../pages/create/may-create.ts';
import type { Language } from '../../util/preferences.ts';
import { searchWords } from '../../util/search-text.ts';
import { pagesOf } from './pages.ts';
import { findEntries } from './palette-entries.ts';
import { settingsOf } from './settings.ts';
import {
  actionEntries,
  type Entry,
  groupEntries,
  guestEntries,
  objectEntries,
  siteGuestEntries,
} from './sources.ts';
import { tasksOf } from './tasks.ts';

const maxManualTopics = 6;
const japaneseScript = /[\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Han}]/u;

/** Loads something for the current language and for the other one, in this order. */
function useInBothLanguages<T>(name: string, enabled: boolean, load: (language: Language) => Promise<T>) {
  const language = currentLanguage();
  return useQuery({
    queryKey: [name, { language }],
    queryFn: () => Promise.all([load(language), load(language === 'ja' ? 'en' : 'ja')]),
    staleTime: Infinity,
    structuralSharing: false,
    enabled,
  });
}

function withAliases(entries: readonly Entry[], translated: readonly Entry[]): Entry[] {
  const byKey = new Map(translated.map((entry) => [entry.key, entry]));
  return entries.map((entry) => {
    const other = byKey.get(entry.key);
    return other ? { ...entry, alias: other.title, words: `${entry.words} ${other.words}` } : entry;
  });
}

/** Returns topics in the user's language, or in Japanese for a Japanese query. The other manual is the fallback. */
function manualEntries(t: Translate, manuals: readonly Section[][], text: string): Entry[] {
  const [own = [], other = []] = manuals;
  const prefersOther = currentLanguage() !== 'ja' && japaneseScript.test(text);
  const preferred = search(prefersOther ? other : own, text, maxManualTopics);
  const topics = preferred.length > 0 ? preferred : search(prefersOther ? own : other, text, maxManualTopics);
  return topics.map(({ url, title }) => ({
    key: url,
    kind: 'manual',
    title,
    words: '',
    hint: t('palette.manual'),
    run: () => void window.open(url, '_blank', 'noopener'),
  }));
}

export function useMatches(text: string, onGo: (path: string) => void) {
  const t = useT();
  const { rows } = useResources();
  const can = useCan();
  const mayCreate = useMayCreateGuest();
  const { pathname } = useLocation();
  const hasQuery = text.trim() !== '';
  const texts = useInBothLanguages('palette.texts', hasQuery, (language) =>
    loadTranslator(language, allParts),
  );
  const manuals = useInBothLanguages('palette.manuals', hasQuery, loadIndex);
  const other = hasQuery ? texts.data?.[1] : undefined;
  const seesSites = hasAreaPrivilege('dc', 'Sys.Audit') && can('/', 'Sys.Audit') && can('/', 'VM.Audit');
  const remote = useCall(siteGuests, {}, { enabled: hasQuery && seesSites }).data;
  const objects = useMemo(
    () => [
      ...objectEntries(t, rows, onGo),
      ...groupEntries(t, rows, onGo),
      ...siteGuestEntries(t, remote ?? []),
    ],
    [t, rows, remote, onGo],
  );
  const found = useMemo(() => {
    const translatable = (translate: Translate): Entry[] => {
      const pages = pagesOf(translate, rows, pathname, searchWords(text), can);
      return [
        ...[...pages, ...(other ? settingsOf(translate, pages) : [])].map(
          ({ path, ...page }): Entry => ({
            ...page,
            kind: 'page',
            words: `${page.hint} ${page.words}`,
            run: () => onGo(path),
          }),
        ),
        ...tasksOf(translate, can, mayCreate, rows, pathname).map(
          ({ path, ...task }): Entry => ({ ...task, kind: 'action', run: () => onGo(path) }),
        ),
        ...actionEntries(translate, onGo),
      ];
    };
    const commands = withAliases(translatable(t), other ? translatable(other) : []);
    return findEntries(
      [...guestEntries([t, other], can, rows, pathname, text), ...commands, ...objects],
      text,
    );
  }, [t, other, can, mayCreate, rows, pathname, text, objects, onGo]);
  const topics = useMemo(() => manualEntries(t, manuals.data ?? [], text), [t, manuals.data, text]);
  return {
    found: [...found, ...topics],
    isLoading: texts.isLoading || manuals.isLoading,
    isIncomplete: texts.isError || manuals.isError,
  };
}
