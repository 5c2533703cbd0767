/** The fields and types of events, and a check for matcher rules that name others and so never match. */
import { msg, type Text } from '@ryokan/api/text.ts';
import { type Section, sectionValue, sectionValues } from '../config-store/documents/section-document.ts';
import { parseExpression, parseFieldRule } from './match.ts';

export const eventFields: readonly string[] = ['type', 'hostname', 'job-id'];

export const eventTypes: readonly string[] = [
  'vzdump',
  'replication',
  'fencing',
  'package-updates',
  'cluster-update',
  'guest-update',
  'acme',
  'health',
  'health-summary',
  'system-mail',
];

interface FieldRule {
  readonly field: string;
  /** Absent for a regular expression. */
  readonly values?: readonly string[] | undefined;
}

/** Describes each unknown field and event type in the rules. Proxmox VE accepts them, so they are not errors. */
export function unknownNames(matcher: Section): Text[] {
  const rules = fieldRulesOf(matcher);
  const fields = rules.map(({ field }) => field).filter((field) => !eventFields.includes(field));
  const types = rules
    .flatMap(({ field, values = [] }) => (field === 'type' ? values : []))
    .filter((type) => !eventTypes.includes(type));
  return [
    ...[...new Set(fields)].map(
      (field) =>
        msg`[notification.unknownField] No notification has the field '${field}'. The fields are: ${eventFields.join(', ')}`,
    ),
    ...[...new Set(types)].map(
      (type) =>
        msg`[notification.unknownEventType] No notification has the type '${type}'. The types are: ${eventTypes.join(', ')}`,
    ),
  ];
}

export function fieldRulesOf(matcher: Section): FieldRule[] {
  return (
    expressionRules<FieldRule>(matcher, 'field') ??
    sectionValues(matcher, 'match-field').flatMap((text) => parseFieldRule(text) ?? [])
  );
}

export const schedulesOf = (matcher: Section): readonly string[] =>
  expressionRules<{ schedule: string }>(matcher, 'calendar')?.map(({ schedule }) => schedule) ??
  sectionValues(matcher, 'match-calendar');

/** Returns the rules of one type at any depth, or undefined if the matcher has no expression. */
function expressionRules<Rule>(matcher: Section, type: 'field' | 'calendar'): Rule[] | undefined {
  const expression = sectionValue(matcher, 'expression');
  if (expression === undefined) return undefined;
  if (!parseExpression(expression)) return [];
  const rules: Rule[] = [];
  JSON.parse(expression, (key, value) => {
    if (key === 'match' && value?.type === type) rules.push(value);
    return value;
  });
  return rules;
}
