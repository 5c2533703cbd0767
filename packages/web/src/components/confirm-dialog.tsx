import type { ReactNode } from 'react';
import { FormDialog, type FormDialogProps } from '../forms/form-dialog.tsx';

/**
 * Asks for confirmation before running a disruptive or destructive action. If the action fails, the dialog
 * stays open and shows the error.
 */
export function ConfirmDialog(
  props: Pick<FormDialogProps, 'checks' | 'checking' | 'remedyFor'> & {
    title: string;
    confirm: string;
    /** Set to false if the action is neither disruptive nor destructive. */
    danger?: boolean;
    disabled?: boolean;
    /** The API call to make. If it starts a task, the task is tracked. */
    run: () => Promise<unknown>;
    onClose: () => void;
    /** Description of the action's effect. */
    children: ReactNode;
  },
) {
  return (
    <FormDialog
      danger={props.danger ?? true}
      title={props.title}
      submit={props.confirm}
      ready={!props.disabled}
      failed=""
      onClose={props.onClose}
      onSubmit={props.run}
      checks={props.checks}
      checking={props.checking}
      remedyFor={props.remedyFor}
    >
      {props.children}
    </FormDialog>
  );
}
