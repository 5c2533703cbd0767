import { Modal, ModalBody } from '@patternfly/react-core';
import { type KeyboardEvent, useEffect, useRef, useState } from 'react';
import { DialogCloseButton } from '../../components/dialog-close-button.tsx';
import { ObjectIcon } from '../../components/object-icon.tsx';
import { useT } from '../../i18n/index.ts';
import type { Entry } from './sources.ts';
import { useMatches } from './use-matches.ts';
import './palette.css';

const marks = { action: '›', manual: '?', object: '#', page: '#' } as const;

/** The command palette (Ctrl+K), a combobox that searches resources, pages, settings, actions and the manual. */
export default function Palette({ onClose, onGo }: { onClose: () => void; onGo: (path: string) => void }) {
  const t = useT();
  const [text, setText] = useState('');
  const [active, setActive] = useState(0);
  const list = useRef<HTMLUListElement>(null);
  const input = useRef<HTMLInputElement>(null);
  const { found, isLoading, isIncomplete } = useMatches(text, onGo);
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
      onEscapePress={onClose}
      className="ry-palette"
      elementToFocus="#palette-input"
    >
      <DialogCloseButton onClick={onClose} />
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
          aria-busy={isLoading}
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
                  {marks[entry.kind]}
                </span>
              )}
              <span className="ry-palette-title">{entry.title}</span>
              <span className="ry-subtle">{entry.hint}</span>
            </li>
          ))}
        </ul>
        <div role="status">
          {found.length === 0 ? (
            <p className="ry-table-nothing">{t(isLoading ? 'palette.loading' : 'palette.nothing')}</p>
          ) : null}
          {isIncomplete ? <p className="ry-subtle">{t('palette.incomplete')}</p> : null}
        </div>
      </ModalBody>
    </Modal>
  );
}
