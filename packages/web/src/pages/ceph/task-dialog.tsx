import { FormDialog, type FormDialogProps } from '../../forms/form-dialog.tsx';
import { refreshCeph } from './use-ceph.ts';

/**
 * A form that stays open until its task has finished, because Ceph's safety checks can also refuse a change
 * inside the task. After such a refusal, it offers the override.
 */
export function TaskDialog(props: FormDialogProps) {
  return <FormDialog {...props} failed="" awaitsTask onSubmit={(send) => send().finally(refreshCeph)} />;
}
