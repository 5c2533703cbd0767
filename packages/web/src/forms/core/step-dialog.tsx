import { type PlainKey, useT } from '../../i18n/index.ts';
import { DialogSteps } from '../dialog-steps.tsx';
import { FormDialog, type FormDialogProps } from '../form-dialog.tsx';

/** The part of a dialog that changes with its step. */
export type StepProps = Omit<FormDialogProps, 'title' | 'onClose'>;

/** A form dialog with several steps. */
export function StepDialog<R>({
  steps,
  current,
  ...props
}: FormDialogProps<R> & { steps: readonly PlainKey[]; current: PlainKey }) {
  const t = useT();
  // The first field may be below a long plan, and focusing it would scroll past the text.

  return (
    <FormDialog
      wide
      failed=""
      header={
        <DialogSteps
          label={t('storageWizard.steps')}
          steps={steps}
          current={current}
          focus="form > :nth-child(-n + 3) :is(input:enabled, select)"
        />
      }
      {...props}
    />
  );
}
