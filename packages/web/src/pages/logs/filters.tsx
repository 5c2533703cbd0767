/** Filter controls that the logs and the timeline share. */
import { FormSelect, FormSelectOption, SearchInput, TextInput } from '@patternfly/react-core';
import { useEffect, useState } from 'react';
import { useT } from '../../i18n/index.ts';

const typingPauseMs = 400;

/** Reports its text when the user pauses, because a search can be expensive. `onSearch` must be stable. */
export function SearchFilter({ onSearch }: { onSearch: (text: string) => void }) {
  const t = useT();
  const [text, setText] = useState('');
  useEffect(() => {
    const timer = setTimeout(
      () =>
        onSearch(
          text
            .replace(/\p{Cc}/gu, ' ')
            .trim()
            .slice(0, 256),
        ),
      typingPauseMs,
    );
    return () => clearTimeout(timer);
  }, [text, onSearch]);
  return (
    <SearchInput
      aria-label={t('logs.search')}
      placeholder={t('logs.search')}
      value={text}
      onChange={(_, value) => setText(value)}
      onClear={() => setText('')}
      resetButtonLabel={t('action.clear')}
    />
  );
}

export function Choice(props: {
  label: string;
  value: string;
  options: readonly (readonly [value: string, label: string])[];
  onChange: (value: string) => void;
}) {
  return (
    <FormSelect aria-label={props.label} value={props.value} onChange={(_, value) => props.onChange(value)}>
      {props.options.map(([value, label]) => (
        <FormSelectOption key={value} value={value} label={label} />
      ))}
    </FormSelect>
  );
}

/** Seconds since the epoch. */
export interface TimeRange {
  readonly since?: number;
  readonly until?: number;
}

export function TimeFilter({ onChange }: { onChange: (range: TimeRange) => void }) {
  const t = useT();
  const [choice, setChoice] = useState('');
  const [times, setTimes] = useState({ since: '', until: '' });
  const apply = (nextChoice: string, next: typeof times) => {
    setChoice(nextChoice);
    setTimes(next);
    if (nextChoice !== 'custom')
      return onChange(nextChoice === '' ? {} : { since: Math.floor(Date.now() / 1000) - Number(nextChoice) });
    // An empty or incomplete field parses to NaN.
    const [since, until] = [Date.parse(next.since) / 1000, Date.parse(next.until) / 1000 + 59];
    onChange({ ...(since >= 0 ? { since } : {}), ...(until >= 0 ? { until } : {}) });
  };
  return (
    <>
      <Choice
        label={t('logs.time')}
        value={choice}
        onChange={(value) => apply(value, times)}
        options={[
          ['', t('logs.anyTime')],
          ['3600', t('logs.lastHour')],
          ['86400', t('logs.lastDay')],
          ['604800', t('logs.lastWeek')],
          ['custom', t('logs.customTime')],
        ]}
      />
      {choice === 'custom'
        ? (['since', 'until'] as const).map((name) => (
            <TextInput
              key={name}
              type="datetime-local"
              className="ry-log-time-field"
              aria-label={t(name === 'since' ? 'logs.since' : 'logs.until')}
              value={times[name]}
              validated={times.until !== '' && times.until < times.since ? 'error' : 'default'}
              onChange={(_, value) => apply(choice, { ...times, [name]: value })}
            />
          ))
        : null}
    </>
  );
}
