/** The resources and actions that the palette offers. */

import { groupings, groupPath, guestGroups } from '../../api/guest-groups.ts';
import type { Can } from '../../api/privileges.ts';
import {
  condition,
  type Guest,
  isGuest,
  labelOf,
  pathOf,
  type Resource,
  searchTextsOf,
} from '../../api/rows.ts';
import { hasAreaPrivilege } from '../../api/session.ts';
import { resourceTypeLabel } from '../../components/object-icon.tsx';
import { switchLanguage, type Translate } from '../../i18n/index.ts';
import { powerEntries } from '../../pages/guest/actions/guest-menu.ts';
import { powerLabels } from '../../pages/guest/actions/guest-run.ts';
import { setPreferences } from '../../util/preferences.ts';
import { fold, matchesWords, searchWords } from '../../util/search-text.ts';
import { createPages } from '../create-menu.tsx';
import type { PaletteEntry } from './palette-entries.ts';

export interface Entry extends PaletteEntry {
  readonly resource?: Resource;
  readonly hint: string;
  readonly run: () => void;
}

export function objectEntries(
  t: Translate,
  rows: readonly Resource[],
  onGo: (path: string) => void,
): Entry[] {
  return rows
    .filter((row) => isGuest(row) || row.type === 'node' || row.type === 'storage')
    .map((row) => ({
      key: row.id,
      kind: 'object',
      title: labelOf(row),
      words: [
        row.node ?? '',
        row.ip ?? '',
        ...searchTextsOf(row),
        condition(row),
        row.type,
        resourceTypeLabel(row, t),
      ].join(' '),
      hint: row.type === 'node' ? '' : (row.node ?? ''),
      resource: row,
      run: () => onGo(pathOf(row)),
    }));
}

/** Maximum number of guests to offer actions for. More would not fit on the screen. */
const maxActionGuests = 30;

/**
 * Returns the power actions for the currently open guest. Once the user types an action name, as in
 * `stop web-1`, the actions of other guests are included too. Actions that require confirmation still show
 * the confirmation dialog.
 */
export function guestEntries(
  t: Translate,
  can: Can,
  rows: readonly Resource[],
  pathname: string,
  text: string,
): Entry[] {
  const [, kind, id] = pathname.split('/');
  const open = rows.find((row) => row.id === `${kind}/${id}`);
  const entriesOf = (guest: Guest, rank: number): Entry[] =>
    (guest.template ? [] : powerEntries(guest, { can, t }))
      .filter((entry) => entry.reason === undefined)
      .map((entry) => ({
        key: `${guest.id}:${entry.key}`,
        kind: 'action',
        title: `${entry.label}: ${labelOf(guest)}`,
        words: [guest.ip ?? '', ...searchTextsOf(guest)].join(' '),
        hint: t('palette.action'),
        rank,
        run: entry.onClick,
      }));
  const here = open && isGuest(open) ? entriesOf(open, 30) : [];
  const [verb = '', ...rest] = searchWords(text);
  const isActionPrefix = Object.values(powerLabels).some((label) => fold(t(label)).startsWith(verb));
  if (verb.length < 2 || !isActionPrefix) return here;
  // Action labels such as "Shut down" can have two words. Remove the label's words from the input and match
  // the remaining words against the guests.
  const words = rest.filter(
    (word) => !Object.values(powerLabels).some((label) => fold(t(label)).includes(word)),
  );
  const others = rows
    .filter((row): row is Guest => isGuest(row) && row !== open)
    .filter((row) => matchesWords([...searchTextsOf(row), row.ip], words))
    .slice(0, maxActionGuests);
  return [...here, ...others.flatMap((guest) => entriesOf(guest, 5))];
}

export function groupEntries(t: Translate, rows: readonly Resource[], onGo: (path: string) => void): Entry[] {
  return groupings.flatMap((by) => {
    const hint = t(by === 'pool' ? 'word.pool' : 'guest.tags');
    return guestGroups(rows, by)
      .filter(([name]) => name !== '')
      .map(
        ([name]): Entry => ({
          key: `${by}/${name}`,
          kind: 'object',
          title: name,
          words: hint,
          hint,
          run: () => onGo(groupPath(by, name)),
        }),
      );
  });
}

export function actionEntries(t: Translate, onGo: (path: string) => void): Entry[] {
  const action = (key: string, title: string, handler: () => void): Entry => ({
    key: `action:${key}`,
    kind: 'action',
    title,
    words: '',
    hint: t('palette.action'),
    rank: 15,
    run: handler,
  });
  return [
    ...(hasAreaPrivilege('vms', 'VM.Allocate')
      ? createPages.map(({ path, title }) => action(path, t(title), () => onGo(path)))
      : []),
    action('my-machines', t('nav.myMachines'), () => onGo('/my-machines')),
    action('api', t('apiDocs.title'), () => onGo('/api-docs')),
    ...(['en', 'ja'] as const).map((language) => {
      const name = language === 'ja' ? '日本語' : 'English';
      return action(
        language,
        `${t('menu.language')}: ${name}`,
        () => void switchLanguage(language).then(() => setPreferences({ language })),
      );
    }),
    action('light', t('palette.themeLight'), () => setPreferences({ theme: 'light' })),
    action('dark', t('palette.themeDark'), () => setPreferences({ theme: 'dark' })),
    action('tasks', t('palette.tasks'), () => setPreferences({ drawerOpen: true })),
  ];
}
