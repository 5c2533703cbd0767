import { type ReactNode, useState } from 'react';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { applyChange, type ConfigChange, type DialogTarget, isStoredAllTheSame } from './apply-change.ts';

export interface ConfigDialogProps {
  readonly title: string;
  readonly target: DialogTarget;
  /** What to send; undefined while the form is not complete. */
  readonly change: ConfigChange | undefined;
  readonly asTask?: boolean;
  readonly submit?: string;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

/** A form that changes the configuration of a guest. */
export function ConfigDialog(props: ConfigDialogProps) {
  const t = useT();
  // With the digest of what the form was filled with: what somebody else changes while it is open is not written over.
  const [target] = useState(props.target);
  const { title, change, onClose, children } = props;
  return (
    <FormDialog
      title={title}
      submit={props.submit ?? t('action.save')}
      ready={change !== undefined}
      endedBy={(error) => (isStoredAllTheSame(error) ? t('config.waitsWithProblem') : undefined)}
      onClose={onClose}
      onSubmit={async () => {
        if (change) await applyChange(target, change, props.asTask ?? false);
      }}
    >
      {children}
    </FormDialog>
  );
}
