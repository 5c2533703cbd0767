/** Form controls for selecting a host device or a cluster resource mapping for a guest. */
import { Radio } from '@patternfly/react-core';
import type { ReactNode } from 'react';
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

/** Radio group that shows the fields of the selected option directly below that option. */
export function RadioOptions<K extends string>(props: {
  name: string;
  ways: readonly {
    readonly key: K;
    readonly label: string;
    readonly help?: string;
    /** True if the user may not select this option. `help` gives the reason. */
    readonly disabled?: boolean;
    readonly body?: ReactNode;
  }[];
  value: K;
  onChange: (radio: K) => void;
}) {
  return props.ways.map((radio) => (
    <Radio
      key={radio.key}
      id={`${props.name}-${radio.key}`}
      name={props.name}
      label={radio.label}
      description={radio.help}
      isDisabled={radio.disabled ?? false}
      isChecked={props.value === radio.key}
      onChange={() => props.onChange(radio.key)}
      body={props.value === radio.key ? radio.body : undefined}
    />
  ));
}
