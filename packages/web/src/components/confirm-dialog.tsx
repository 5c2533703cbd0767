import { FormDialog, type FormDialogProps } from '../forms/form-dialog.tsx';

/**
 * Asks for confirmation before running a disruptive or destructive action. If the action fails, the dialog
 * stays open and shows the error.
 */
export function ConfirmDialog<R>({
  confirm,
  disabled,
  run,
  ...form
}: Omit<FormDialogProps<R>, 'submit' | 'ready' | 'onSubmit'> & {
  confirm: string;
  disabled?: boolean;
  run?: FormDialogProps<R>['onSubmit'];
}) {
  return <FormDialog danger failed="" {...form} submit={confirm} ready={!disabled} onSubmit={run} />;
}
