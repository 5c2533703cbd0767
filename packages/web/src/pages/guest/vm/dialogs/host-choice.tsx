/** Form controls for selecting a host device or a cluster resource mapping for a guest. */
import { useUnseen } from '../../../../api/visibility.ts';
import { ErrorNotice } from '../../../../components/feedback/error-notice.tsx';
import type { QueryState } from '../../../../components/feedback/loaded.tsx';
import { type Choice, SelectField } from '../../../../forms/fields.tsx';
import { useT } from '../../../../i18n/index.ts';

/**
 * Dropdown whose options come from an API query. The current value stays visible even if the response does
 * not include it.
 */
export function HostChoice<T>(props: {
  id: string;
  label: string;
  /** Message to show when the list is empty. */
  none: string;
  optional?: boolean;
  answer: QueryState<readonly T[]>;
  choice: (item: T) => Choice;
  value: string;
  onChange: (value: string) => void;
}) {
  const t = useT();
  const { answer, value } = props;
  if (answer.error && !answer.data) return <ErrorNotice error={answer.error} title={t('host.listFailed')} />;
  const choices = (answer.data ?? []).map(props.choice);
  const listed = value === '' || choices.some((option) => option.value === value);
  return (
    <SelectField
      id={props.id}
      required={!props.optional}
      label={props.label}
      help={answer.data && choices.length === 0 ? props.none : undefined}
      value={value}
      onChange={props.onChange}
      choices={[
        { value: '', label: answer.data ? t('host.choose') : t('page.loading'), disabled: true },
        ...choices,
        ...(listed ? [] : [{ value, label: t('hardware.notHere', { name: value }) }]),
      ]}
    />
  );
}

/** Dropdown of the cluster's resource mappings. */
export function MappingChoice(props: {
  id: string;
  answer: QueryState<readonly { readonly id: string; readonly description?: string | undefined }[]>;
  value: string;
  onChange: (value: string) => void;
}) {
  const t = useT();
  const unseenMappings = useUnseen('mappings');
  return (
    <HostChoice
      {...props}
      label={t('host.mapping')}
      none={unseenMappings?.text ?? t('host.noMapping')}
      choice={({ id, description }) => ({
        value: id,
        label: [id, description].filter(Boolean).join(' – '),
      })}
    />
  );
}
