import { Button, DropdownItem, DropdownList } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { DropdownMenu } from '../../../components/dropdown-menu.tsx';
import { useT } from '../../../i18n/index.ts';
import type { DeviceGroup } from './config-model.ts';
import { deviceName } from './device-text.tsx';
import type { Entries } from './use-entries.ts';

/** A kind of device that can be added. */
export interface Addable {
  readonly group: DeviceGroup;
  /** Config key of the device, if a guest can have at most one device of this kind. */
  readonly singletonKey?: string;
}

/** Menu for adding a device to a guest. */
export function AddMenu(props: {
  addable: readonly Addable[];
  disabled: boolean;
  entries: Entries;
  onChoose: (group: DeviceGroup) => void;
}) {
  const t = useT();
  const isTaken = ({ singletonKey: only }: Addable) => only !== undefined && props.entries.has(only);
  const [first, second] = props.addable;
  // With only one kind of device, show a plain button instead of a menu.
  if (first && !second)
    return (
      <Button
        size="sm"
        icon={<PlusIcon />}
        isDisabled={props.disabled}
        onClick={() => props.onChoose(first.group)}
      >
        {t('access.add')}
      </Button>
    );
  return (
    <DropdownMenu
      toggle={{
        size: 'sm',
        variant: 'primary',
        icon: <PlusIcon />,
        isDisabled: props.disabled,
        children: t('access.add'),
      }}
    >
      {(close) => (
        <DropdownList>
          {props.addable.map((kind) => (
            <DropdownItem
              key={kind.group}
              isAriaDisabled={isTaken(kind)}
              description={isTaken(kind) ? t('hardware.onlyOne') : undefined}
              onClick={() => {
                close();
                props.onChoose(kind.group);
              }}
            >
              {deviceName({ id: kind.group, group: kind.group }, t)}
            </DropdownItem>
          ))}
        </DropdownList>
      )}
    </DropdownMenu>
  );
}
