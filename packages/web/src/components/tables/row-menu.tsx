import {
  Divider,
  DropdownItem,
  DropdownList,
  Menu,
  MenuContent,
  MenuItem,
  MenuList,
} from '@patternfly/react-core';
import EllipsisVIcon from '@patternfly/react-icons/dist/esm/icons/ellipsis-v-icon';
import { Fragment, useEffect, useId, useLayoutEffect, useRef, useState } from 'react';
import { createPortal } from 'react-dom';
import { DropdownMenu } from '../dropdown-menu.tsx';

export interface MenuEntry {
  readonly key: string;
  readonly label: string;
  /** Reason why the entry is disabled, or undefined if it is enabled. */
  readonly reason?: string | undefined;
  readonly danger?: boolean;
  /** Shows a divider above the entry. */
  readonly divided?: boolean;
  readonly onClick: () => void;
}

/**
 * Three-dot menu with additional row actions. If `entries` is a function, it is only called while the menu is
 * open.
 */
export function RowMenu(props: {
  label: string;
  entries: readonly MenuEntry[] | (() => readonly MenuEntry[]);
}) {
  const { label, entries } = props;
  const id = useId();
  if (Array.isArray(entries) && entries.length === 0) return null;
  return (
    <DropdownMenu
      shouldFocusFirstItemOnOpen
      popperProps={{ position: 'end', preventOverflow: true }}
      toggle={{
        id,
        size: 'sm',
        variant: 'plain',
        className: 'ry-row-menu',
        'aria-label': label,
        icon: <EllipsisVIcon />,
      }}
    >
      {(close) => (
        <MenuEntries
          entries={typeof entries === 'function' ? entries() : entries}
          onChosen={() => {
            close();
            // Move the focus to the menu button. When a dialog closes, it returns the focus to the previously
            // focused element. The menu item no longer exists by then.
            document.getElementById(id)?.focus();
          }}
        />
      )}
    </DropdownMenu>
  );
}

/** Renders dropdown entries. Disabled entries show their reason. */
export function MenuEntries(props: { entries: readonly MenuEntry[]; onChosen: () => void }) {
  return (
    <DropdownList>
      {props.entries.map((entry) => (
        <Fragment key={entry.key}>
          {entry.divided ? <Divider component="li" /> : null}
          <DropdownItem
            isAriaDisabled={entry.reason !== undefined}
            description={entry.reason}
            isDanger={entry.danger === true && entry.reason === undefined}
            onClick={() => {
              props.onChosen();
              entry.onClick();
            }}
          >
            {entry.label}
          </DropdownItem>
        </Fragment>
      ))}
    </DropdownList>
  );
}

/** Position of a context menu, in viewport pixels. */
export interface MenuPosition {
  readonly x: number;
  readonly y: number;
}

/** Shows menu entries at the pointer position, omitting disabled ones. */
export function ContextMenu(props: {
  label: string;
  at: MenuPosition;
  entries: readonly MenuEntry[];
  onClose: () => void;
}) {
  const { at, onClose } = props;
  const box = useRef<HTMLDivElement>(null);
  const [place, setPlace] = useState(at);
  useLayoutEffect(() => {
    const size = box.current?.getBoundingClientRect();
    if (!size) return;
    setPlace({
      x: Math.max(4, Math.min(at.x, window.innerWidth - size.width - 4)),
      y: Math.max(4, Math.min(at.y, window.innerHeight - size.height - 4)),
    });
    box.current?.querySelector<HTMLElement>('[role=menuitem]')?.focus();
  }, [at]);
  useEffect(() => {
    const onPointer = (event: Event) => {
      if (!box.current?.contains(event.target as Node)) onClose();
    };
    const onKey = (event: KeyboardEvent) => event.key === 'Escape' && onClose();
    document.addEventListener('pointerdown', onPointer);
    document.addEventListener('keydown', onKey);
    return () => {
      document.removeEventListener('pointerdown', onPointer);
      document.removeEventListener('keydown', onKey);
    };
  }, [onClose]);
  const possible = props.entries.filter((entry) => entry.reason === undefined);
  // If all entries are disabled, as for a locked guest, show them with their reasons.
  const shown = possible.length > 0 ? possible : props.entries;
  return createPortal(
    <div ref={box} className="ry-context-menu" style={{ left: place.x, top: place.y }}>
      <Menu onSelect={onClose} containsFlyout={false}>
        <MenuContent>
          <MenuList aria-label={props.label}>
            {shown.map((entry, index) => (
              <Fragment key={entry.key}>
                {entry.divided && index > 0 ? <Divider component="li" /> : null}
                <MenuItem
                  isDanger={entry.danger === true}
                  isAriaDisabled={entry.reason !== undefined}
                  description={entry.reason}
                  onClick={entry.onClick}
                >
                  {entry.label}
                </MenuItem>
              </Fragment>
            ))}
          </MenuList>
        </MenuContent>
      </Menu>
    </div>,
    document.body,
  );
}
