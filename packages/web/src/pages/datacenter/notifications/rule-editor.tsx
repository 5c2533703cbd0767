import { Button, FormSelect, FormSelectOption, TextInput } from '@patternfly/react-core';
import { severities } from '@ryokan/api/methods/cluster/notification-rules.ts';
import { matcherFieldValues } from '@ryokan/api/methods/cluster/notifications.ts';
import { useId } from 'react';
import { useCall } from '../../../api/query.ts';
import { CheckField } from '../../../forms/fields.tsx';
import { type PlainKey, useT } from '../../../i18n/index.ts';
import { isGroup, newRule, type Rule, type RuleKind } from './rules.ts';

export const ruleNames = {
  'all-of': 'notification.rule.all',
  'any-of': 'notification.rule.any',
  'one-of': 'notification.rule.one',
  severity: 'notification.severity',
  exact: 'notification.rule.exact',
  regex: 'notification.rule.regex',
  calendar: 'notification.rule.calendar',
} as const satisfies Record<RuleKind, PlainKey>;

export const severityNames = {
  info: 'notification.severity.info',
  notice: 'notification.severity.notice',
  warning: 'word.warning',
  error: 'word.error',
  unknown: 'notification.severity.unknown',
} as const;

interface Props {
  readonly rule: Rule;
  readonly onChange: (rule: Rule) => void;
  /** Absent for the outermost group. */
  readonly onRemove?: () => void;
}

/** Edits one rule, or a group with the rules inside it. */
export function RuleEditor({ rule, onChange, onRemove }: Props) {
  const t = useT();
  const id = useId();
  const { parts } = rule;
  const kinds = (Object.keys(ruleNames) as RuleKind[]).filter((kind) => isGroup({ kind }) === isGroup(rule));
  const add = (part: Rule) => onChange({ ...rule, parts: [...parts, part] });
  return (
    <div className="ry-rule">
      <div className="ry-rule-row">
        <FormSelect
          aria-label={t('notification.ruleKind')}
          value={rule.kind}
          onChange={(_, kind) => onChange({ ...rule, kind: kind as RuleKind, values: [] })}
        >
          {kinds.map((kind) => (
            <FormSelectOption key={kind} value={kind} label={t(ruleNames[kind])} />
          ))}
        </FormSelect>
        <CheckField
          id={`${id}not`}
          label={t('notification.negate')}
          value={rule.negated}
          onChange={(negated) => onChange({ ...rule, negated })}
        />
        {onRemove ? (
          <Button variant="link" isInline onClick={onRemove}>
            {t('action.remove')}
          </Button>
        ) : null}
      </div>
      {parts.map((part, index) => (
        <RuleEditor
          // biome-ignore lint/suspicious/noArrayIndexKey: the rules have no identity and no state of their own
          key={index}
          rule={part}
          onChange={(next) =>
            onChange({ ...rule, parts: parts.map((old, at) => (at === index ? next : old)) })
          }
          onRemove={() => onChange({ ...rule, parts: parts.filter((_, at) => at !== index) })}
        />
      ))}
      <div className="ry-rule-row">
        {isGroup(rule) ? (
          <>
            <Button
              variant="link"
              isInline
              onClick={() => add(newRule('severity', { values: ['warning', 'error'] }))}
            >
              {t('word.addRule')}
            </Button>
            <Button
              variant="link"
              isInline
              onClick={() => add(newRule('any-of', { parts: [newRule('exact')] }))}
            >
              {t('notification.addGroup')}
            </Button>
          </>
        ) : (
          <RuleValues rule={rule} onChange={onChange} />
        )}
      </div>
    </div>
  );
}

function RuleValues({ rule, onChange }: Props) {
  const t = useT();
  const id = useId();
  const { data: known = [] } = useCall(matcherFieldValues, {});
  const { kind, field, values } = rule;
  if (kind === 'severity') {
    return severities.map((severity) => (
      <CheckField
        key={severity}
        id={`${id}${severity}`}
        label={t(severityNames[severity])}
        value={values.includes(severity)}
        onChange={(on) =>
          onChange({
            ...rule,
            values: on ? [...values, severity] : values.filter((other) => other !== severity),
          })
        }
      />
    ));
  }
  const suggestions = (name: string, items: readonly string[]) => (
    <datalist id={`${id}${name}`}>
      {[...new Set(items)].map((item) => (
        <option key={item} value={item} />
      ))}
    </datalist>
  );
  return (
    <>
      {kind === 'calendar' ? null : (
        <TextInput
          aria-label={t('notification.field')}
          list={`${id}fields`}
          value={field}
          onChange={(_, next) => onChange({ ...rule, field: next })}
        />
      )}
      <TextInput
        aria-label={t('word.value')}
        list={kind === 'exact' ? `${id}values` : undefined}
        placeholder={
          kind === 'calendar' ? 'mon..fri 9:00-17:00' : kind === 'regex' ? '^pve' : 'vzdump,replication'
        }
        value={values.join(',')}
        onChange={(_, text) => onChange({ ...rule, values: kind === 'exact' ? text.split(',') : [text] })}
      />
      {suggestions(
        'fields',
        known.map((entry) => entry.field),
      )}
      {suggestions(
        'values',
        known.filter((entry) => entry.field === field).map(({ value }) => value),
      )}
    </>
  );
}
