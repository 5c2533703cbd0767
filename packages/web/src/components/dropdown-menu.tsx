import { Dropdown, type DropdownProps, MenuToggle, type MenuToggleProps } from '@patternfly/react-core';
import { type ReactNode, useState } from 'react';

/** A button that opens a menu. `children` is only called while the menu is open. */
export function DropdownMenu({
  toggle,
  children,
  ...dropdownProps
}: Pick<DropdownProps, 'popperProps' | 'shouldFocusFirstItemOnOpen'> & {
  toggle: Omit<MenuToggleProps, 'ref' | 'isExpanded' | 'onClick'>;
  children: (close: () => void) => ReactNode;
}) {
  const [open, setOpen] = useState(false);
  return (
    <Dropdown
      {...dropdownProps}
      isOpen={open}
      onOpenChange={setOpen}
      toggle={(ref) => <MenuToggle {...toggle} ref={ref} isExpanded={open} onClick={() => setOpen(!open)} />}
    >
      {open ? children(() => setOpen(false)) : null}
    </Dropdown>
  );
}
