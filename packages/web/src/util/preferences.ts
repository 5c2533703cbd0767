/** Per-browser user preferences (theme, language, resource tree and task drawer), stored in localStorage. */
import { useSyncExternalStore } from 'react';

export type ThemeChoice = 'auto' | 'light' | 'dark';
export type Language = 'en' | 'ja';

export interface Preferences {
  readonly theme: ThemeChoice;
  readonly language: Language;
  readonly treeOpen: boolean;
  readonly treeView: 'node' | 'pool' | 'tag';
  /** Width of the tree in CSS pixels. */
  readonly treeWidth: number;
  readonly drawerOpen: boolean;
  /** IDs of the collapsed tree branches. */
  readonly collapsed: readonly string[];
  /** Set if the user has hidden the first-run checklist. */
  readonly checklistHidden: boolean;
  /** Until when the overview does not ask where alerts go, in ms since the epoch. */
  readonly alertsPostponedUntilMs: number;
}

// public/theme.js reads the same key before the first paint.
const storageKey = 'ryokan.preferences';

const browserLanguage = (): Language =>
  typeof navigator !== 'undefined' && navigator.language.toLowerCase().startsWith('ja') ? 'ja' : 'en';

const defaults = (): Preferences => ({
  theme: 'auto',
  language: browserLanguage(),
  treeOpen: true,
  treeView: 'node',
  treeWidth: 264,
  drawerOpen: false,
  collapsed: [],
  checklistHidden: false,
  alertsPostponedUntilMs: 0,
});

function load(): Preferences {
  try {
    const stored = JSON.parse(localStorage.getItem(storageKey) ?? '{}') as Partial<Preferences>;
    return { ...defaults(), ...stored };
  } catch {
    return defaults();
  }
}

let current: Preferences | undefined;
const listeners = new Set<() => void>();

export function preferences(): Preferences {
  current ??= load();
  return current;
}

export function setPreferences(change: Partial<Preferences>): void {
  current = { ...preferences(), ...change };
  try {
    localStorage.setItem(storageKey, JSON.stringify(current));
  } catch {
    // localStorage is unavailable in private mode or when it is full. The preference then lasts only until
    // the page is reloaded.
  }
  applyTheme(current.theme);
  for (const listener of listeners) listener();
}

export function usePreferences(): Preferences {
  return useSyncExternalStore(subscribe, preferences);
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

const darkQuery = () => matchMedia('(prefers-color-scheme: dark)');

function isDark(theme: ThemeChoice): boolean {
  return theme === 'dark' || (theme === 'auto' && darkQuery().matches);
}

function applyTheme(theme: ThemeChoice): void {
  const root = document.documentElement;
  const dark = isDark(theme);
  root.classList.toggle('pf-v6-theme-dark', dark);
  root.style.colorScheme = dark ? 'dark' : 'light';
}

/** Follows the system theme while the preference is `auto`. Call once at startup. */
export function watchSystemTheme(): void {
  darkQuery().addEventListener('change', () => {
    applyTheme(preferences().theme);
    for (const listener of listeners) listener();
  });
}

/**
 * Applies theme and language changes made in other tabs. `loadTexts` fetches the translations for a language.
 */
export function watchOtherTabs(loadTexts: (language: Language) => Promise<void>): void {
  addEventListener('storage', async ({ key }) => {
    if (key !== storageKey) return;
    await loadTexts(load().language);
    // Read the preferences again, because they may have changed while the translations were loading.
    const { theme, language } = load();
    current = { ...preferences(), theme, language };
    applyTheme(theme);
    for (const listener of listeners) listener();
  });
}

/** Returns true if the dark theme is active. Used by plots and terminals, which do their own drawing. */
export function useDark(): boolean {
  const { theme } = usePreferences();
  return useSyncExternalStore(subscribe, () => isDark(theme));
}
