import { NumberField } from '../../../forms/fields.tsx';
import { type Key, useT } from '../../../i18n/index.ts';

const labels = {
  'keep-last': 'backupJob.keepLast',
  'keep-hourly': 'retention.keepHourly',
  'keep-daily': 'backupJob.keepDaily',
  'keep-weekly': 'backupJob.keepWeekly',
  'keep-monthly': 'backupJob.keepMonthly',
  'keep-yearly': 'retention.keepYearly',
} as const satisfies Record<string, Key>;
type Rule = keyof typeof labels;

type Counts = Readonly<Record<string, string>>;

export const keepAll = 'keep-all=1';

/**
 * Returns the option `prune-backups`, or '' if all fields are empty. Counts that are all 0 keep every backup, as in
 * the CLI. Dropping them would apply the retention of the storage.
 */
export function retentionOf(counts: Counts): string {
  const entered = Object.entries(counts).filter(([, count]) => count.trim() !== '');
  const rules = entered.filter(([, count]) => Number(count) !== 0).map((entry) => entry.join('='));
  return entered.length > 0 && rules.length === 0 ? keepAll : rules.join(',');
}

/** Returns whether all fields are valid. Nothing may be predicted from other counts. */
export const areValidCounts = (counts: Counts): boolean =>
  Object.values(counts).every((count) => Number.isInteger(Number(count)) && Number(count) >= 0);

/** One count field per retention rule. Shows all rules unless `rules` selects some. */
export function RetentionFields({
  rules = Object.keys(labels) as Rule[],
  value,
  onChange,
}: {
  rules?: readonly Rule[];
  value: Counts;
  onChange: (value: Counts) => void;
}) {
  const t = useT();
  // A rule that was set through the API or the CLI is submitted with the others, so it must be shown.
  const shown = (Object.keys(labels) as Rule[]).filter((rule) => rules.includes(rule) || rule in value);
  return shown.map((rule) => (
    <NumberField
      key={rule}
      id={rule}
      label={t(labels[rule])}
      whole
      min={0}
      max={999}
      value={value[rule] ?? ''}
      onChange={(count) => onChange({ ...value, [rule]: count })}
    />
  ));
}
