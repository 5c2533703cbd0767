/** The props and the dialog frame that the forms of all guest options share. */
import { useT } from '../../../i18n/index.ts';
import type { ConfigChange } from './apply-change.ts';
import { ConfigDialog } from './config-dialog.tsx';
import type { ConfigEntry } from './config-model.ts';
import type { DialogTarget } from './dialog-target.ts';
import type { OptionRow } from './option-list.ts';

export interface OptionProps {
  readonly row: OptionRow;
  readonly entries: ReadonlyMap<string, ConfigEntry>;
  readonly target: DialogTarget;
  readonly onClose: () => void;
}

export type FormProps = OptionProps & { readonly value: string | undefined };

/** Dialog wrapper shared by all option forms. */
export function Dialog(props: OptionProps & { change: ConfigChange | undefined; children: React.ReactNode }) {
  const t = useT();
  return (
    <ConfigDialog
      title={t(props.row.label)}
      target={props.target}
      change={props.change}
      onClose={props.onClose}
    >
      {props.children}
    </ConfigDialog>
  );
}
