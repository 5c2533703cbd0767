import { FormDialog, type FormDialogProps } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { refreshCeph } from './use-ceph.ts';

/**
 * A form that stays open until its task has finished, because Ceph's safety checks can also refuse a change
 * inside the task. After such a refusal, it offers the override.
 */
export function TaskDialog({ destroys: name, ...props }: FormDialogProps & { destroys?: string }) {
  const t = useT();
  const confirmation =
    name === undefined ? undefined : { label: t('ceph.typeName', { name }), accepted: [name] };
  return (
    <FormDialog
      {...props}
      failed=""
      confirmation={confirmation}
      awaitsTask
      onSubmit={(send) => send().finally(refreshCeph)}
    />
  );
}
