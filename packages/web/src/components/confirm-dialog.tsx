import type { ReactNode } from 'react';
import { trackTask } from '../api/run.ts';
import { FormDialog } from '../forms/form-dialog.tsx';

/**
 * Asks for confirmation before running a disruptive or destructive action. If the action fails, the dialog
 * stays open and shows the error.
 */
export function ConfirmDialog(props: {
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
}) {
  return (
    <FormDialog
      danger={props.danger ?? true}
      title={props.title}
      submit={props.confirm}
      ready={!props.disabled}
      failed=""
      onClose={props.onClose}
      onSubmit={async () => {
        const result = await props.run();
        trackTask(result);
        return result;
      }}
    >
      {props.children}
    </FormDialog>
  );
}
