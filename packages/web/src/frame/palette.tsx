import { Modal, ModalBody } from '@patternfly/react-core';
import { type KeyboardEvent, useEffect, useMemo, useRef, useState } from 'react';
import { useLocation } from 'react-router';
import { useResources } from '../api/hooks.ts';
import { type Can, useCan } from '../api/privileges.ts';
import { condition, type Guest, isGuest, labelOf, pathOf, type Resource, tagsOf } from '../api/rows.ts';
import { hasAreaPrivilege } from '../api/session.ts';
import { ObjectIcon, resourceTypeLabel } from '../components/object-icon.tsx';
import { type Translate, useT } from '../i18n/index.ts';
import { datacenterTabs } from '../pages/datacenter/tabs.ts';
import { powerEntries } from '../pages/guest/actions/guest-menu.ts';
import { powerLabels } from '../pages/guest/actions/guest-run.ts';
import { guestTabs } from '../pages/guest/tabs.ts';
import { nodeTabs } from '../pages/node/tabs.ts';
import { setPreferences } from '../util/preferences.ts';
import { createPages } from './create-menu.tsx';
import { findEntries, type PaletteEntry } from './palette-entries.ts';

interface Entry extends PaletteEntry {
  readonly resource?: Resource;
  readonly hint: string;
  readonly run: () => void;
}

/** The command palette (Ctrl+K), a combobox that searches resources, pages and actions. */
export default function Palette({ onClose, onGo }: { onClose: () => void; onGo: (path: string) => void }) {
  const t = useT();
  const { rows } = useResources();
  const can = useCan();
  const { pathname } = useLocation();
  const [text, setText] = useState('');
  const [active, setActive] = useState(0);
  const list = useRef<HTMLUListElement>(null);
  const input = useRef<HTMLInputElement>(null);
  const entries = useMemo(
    () => [
      ...guestEntries(t, can, rows, pathname, text),
      ...pageEntries(t, rows, pathname, onGo),
      ...actionEntries(t, onGo),
      ...objectEntries(t, rows, onGo),
    ],
    [t, can, pathname, rows, onGo, text],
  );
  const found = useMemo(() => findEntries(entries, text), [entries, text]);
  const current = found[Math.min(active, found.length - 1)];
  useEffect(() => input.current?.focus(), []);
  useEffect(() => {
    list.current?.querySelector('[aria-selected=true]')?.scrollIntoView({ block: 'nearest' });
  });

  const choose = (entry: Entry | undefined) => {
    if (!entry) return;
    onClose();
    entry.run();
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step !== undefined)
      setActive((index) => Math.min(found.length - 1, Math.max(0, Math.min(index, found.length - 1) + step)));
    else if (event.key === 'Enter') choose(current);
    else return;
    event.preventDefault();
  };
  return (
    <Modal
      isOpen
      variant="medium"
      position="top"
      aria-label={t('palette.open')}
      onClose={onClose}
      className="ry-palette"
      elementToFocus="#palette-input"
    >
      <ModalBody>
        <input
          ref={input}
          id="palette-input"
          className="ry-palette-input"
          role="combobox"
          aria-expanded
          aria-controls="palette-list"
          aria-autocomplete="list"
          aria-label={t('palette.open')}
          aria-activedescendant={current ? `palette-${current.key}` : undefined}
          placeholder={t('palette.placeholder')}
          autoComplete="off"
          spellCheck={false}
          value={text}
          onChange={(event) => {
            setText(event.target.value);
            setActive(0);
          }}
          onKeyDown={onKeyDown}
        />
        <ul
          id="palette-list"
          ref={list}
          role="listbox"
          aria-label={t('palette.results')}
          className="ry-palette-list"
        >
          {found.map((entry) => (
            // The input keeps the focus and handles all keyboard events.
            // biome-ignore lint/a11y/useKeyWithClickEvents: see above
            <li
              key={entry.key}
              id={`palette-${entry.key}`}
              role="option"
              aria-selected={entry === current}
              tabIndex={-1}
              onClick={() => choose(entry)}
            >
              {entry.resource ? (
                <ObjectIcon row={entry.resource} />
              ) : (
                <span className="ry-object-icon" aria-hidden>
                  {entry.kind === 'action' ? '›' : '#'}
                </span>
              )}
              <span className="ry-palette-title">{entry.title}</span>
              <span className="ry-subtle">{entry.hint}</span>
            </li>
          ))}
        </ul>
        {found.length === 0 ? <p className="ry-table-nothing">{t('palette.nothing')}</p> : null}
      </ModalBody>
    </Modal>
  );
}

function objectEntries(t: Translate, rows: readonly Resource[], onGo: (path: string) => void): Entry[] {
  return rows
    .filter((row) => isGuest(row) || row.type === 'node' || row.type === 'storage')
    .map((row) => ({
      key: row.id,
      kind: 'object',
      title: labelOf(row),
      words: [
        row.node ?? '',
        row.ip ?? '',
        ...tagsOf(row),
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
function guestEntries(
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
        words: [guest.ip ?? '', ...tagsOf(guest)].join(' '),
        hint: t('palette.action'),
        rank,
        run: entry.onClick,
      }));
  const here = open && isGuest(open) ? entriesOf(open, 30) : [];
  const [verb = '', ...rest] = text.toLowerCase().trim().split(/\s+/);
  const isActionPrefix = Object.values(powerLabels).some((label) => t(label).toLowerCase().startsWith(verb));
  if (verb.length < 2 || !isActionPrefix) return here;
  // Action labels such as "Shut down" can have two words. Remove the label's words from the input and match
  // the remaining words against the guests.
  const words = rest.filter(
    (word) => !Object.values(powerLabels).some((label) => t(label).toLowerCase().includes(word)),
  );
  const others = rows
    .filter((row): row is Guest => isGuest(row) && row !== open)
    .filter((row) =>
      words.every((word) => `${labelOf(row)} ${row.ip ?? ''} ${row.tags ?? ''}`.toLowerCase().includes(word)),
    )
    .slice(0, maxActionGuests);
  return [...here, ...others.flatMap((guest) => entriesOf(guest, 5))];
}

/** Returns the pages of the currently open resource, followed by the datacenter pages. */
function pageEntries(
  t: Translate,
  rows: readonly Resource[],
  pathname: string,
  onGo: (path: string) => void,
): Entry[] {
  const [, kind, id] = pathname.split('/');
  const base = `/${kind}/${id}`;
  const object = rows.find((row) => row.id === `${kind}/${id}`);
  const here =
    object && isGuest(object)
      ? guestTabs(t, { type: object.type, serial: false, template: Boolean(object.template) })
      : kind === 'node'
        ? nodeTabs(t)
        : [];
  const page = (path: string, title: string, hint: string, rank: number): Entry => ({
    key: `page:${path}`,
    kind: 'page',
    title,
    words: hint,
    hint,
    rank,
    run: () => onGo(path),
  });
  return [
    ...here.map((tab) => page(`${base}/${tab.key}`, tab.title, id ?? '', 20)),
    ...datacenterTabs(t).map((tab) => page(`/datacenter/${tab.key}`, tab.title, t('nav.datacenter'), 10)),
  ];
}

function actionEntries(t: Translate, onGo: (path: string) => void): Entry[] {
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
    action('api', t('apiDocs.title'), () => onGo('/api-docs')),
    action('light', t('palette.themeLight'), () => setPreferences({ theme: 'light' })),
    action('dark', t('palette.themeDark'), () => setPreferences({ theme: 'dark' })),
    action('tasks', t('palette.tasks'), () => setPreferences({ drawerOpen: true })),
  ];
}
