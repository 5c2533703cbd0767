import {
  Divider,
  Dropdown,
  DropdownItem,
  DropdownList,
  Menu,
  MenuContent,
  MenuItem,
  MenuList,
  MenuToggle,
} from '@patternfly/react-core';
import EllipsisVIcon from '@patternfly/react-icons/dist/esm/icons/ellipsis-v-icon';
import { Fragment, useEffect, useId, useLayoutEffect, useRef, useState } from 'react';
import { createPortal } from 'react-dom';

export interface MenuEntry {
  readonly key: string;
  readonly label: string;
  /** Why it cannot be done now; undefined when it can. */
  readonly reason?: string | undefined;
  readonly danger?: boolean;
  /** True: a line stands above it. */
  readonly divided?: boolean;
  readonly onClick: () => void;
}

/** What else can be done with a row, behind three dots. The entries are made when it opens. */
export function RowMenu(props: {
  label: string;
  entries: readonly MenuEntry[] | (() => readonly MenuEntry[]);
}) {
  const { label, entries } = props;
  const [open, setOpen] = useState(false);
  const id = useId();
  // A dialog that an entry opens gives the focus back to what had it: the menu's button, as the entry is gone by then.
  const close = () => {
    setOpen(false);
    document.getElementById(id)?.focus();
  };
  if (Array.isArray(entries) && entries.length === 0) return null;
  const shown = !open ? [] : typeof entries === 'function' ? entries() : entries;
  return (
    <Dropdown
      isOpen={open}
      onOpenChange={setOpen}
      shouldFocusFirstItemOnOpen
      popperProps={{ position: 'end' }}
      toggle={(ref) => (
        <MenuToggle
          ref={ref}
          id={id}
          size="sm"
          variant="plain"
          className="ry-row-menu"
          isExpanded={open}
          aria-label={label}
          onClick={() => setOpen(!open)}
          icon={<EllipsisVIcon />}
        />
      )}
    >
      <MenuEntries entries={shown} onChosen={close} />
    </Dropdown>
  );
}

/** Entries of a dropdown; those that cannot be used now say why. */
export function MenuEntries(props: { entries: readonly MenuEntry[]; onChosen: () => void }) {
  return (
    <DropdownList>
      {props.entries.map((one) => (
        <Fragment key={one.key}>
          {one.divided ? <Divider component="li" /> : null}
          <DropdownItem
            isAriaDisabled={one.reason !== undefined}
            description={one.reason}
            isDanger={one.danger === true && one.reason === undefined}
            onClick={() => {
              props.onChosen();
              one.onClick();
            }}
          >
            {one.label}
          </DropdownItem>
        </Fragment>
      ))}
    </DropdownList>
  );
}

/** Where a context menu was asked for, in pixels of the window. */
export interface MenuPlace {
  readonly x: number;
  readonly y: number;
}

/** The same entries where the pointer is. What cannot be done now is left out. */
export function ContextMenu(props: {
  label: string;
  at: MenuPlace;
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
  const possible = props.entries.filter((one) => one.reason === undefined);
  // Of a locked guest nothing may be possible: then the menu says why.
  const shown = possible.length > 0 ? possible : props.entries;
  return createPortal(
    <div ref={box} className="ry-context-menu" style={{ left: place.x, top: place.y }}>
      <Menu onSelect={onClose} containsFlyout={false}>
        <MenuContent>
          <MenuList aria-label={props.label}>
            {shown.map((one, index) => (
              <Fragment key={one.key}>
                {one.divided && index > 0 ? <Divider component="li" /> : null}
                <MenuItem
                  isDanger={one.danger === true}
                  isAriaDisabled={one.reason !== undefined}
                  description={one.reason}
                  onClick={one.onClick}
                >
                  {one.label}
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
