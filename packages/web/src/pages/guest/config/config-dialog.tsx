import { type ReactNode, useState } from 'react';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { applyChange, type ConfigChange, type DialogTarget, isHotplugError } from './apply-change.ts';

export interface ConfigDialogProps {
  readonly title: string;
  readonly target: DialogTarget;
  /** The change to submit, or undefined while the form is incomplete. */
  readonly change: ConfigChange | undefined;
  readonly asTask?: boolean;
  readonly submit?: string;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

/** Form dialog that submits a change to a guest's config. */
export function ConfigDialog(props: ConfigDialogProps) {
  const t = useT();
  // Keep the digest from when the form was opened, so that concurrent changes by other users are not
  // overwritten.
  const [target] = useState(props.target);
  const { title, change, onClose, children } = props;
  return (
    <FormDialog
      title={title}
      submit={props.submit ?? t('action.save')}
      ready={change !== undefined}
      endedBy={(error) => (isHotplugError(error) ? t('config.waitsWithProblem') : undefined)}
      onClose={onClose}
      onSubmit={async () => {
        if (change) await applyChange(target, change, props.asTask ?? false);
      }}
    >
      {children}
    </FormDialog>
  );
}
