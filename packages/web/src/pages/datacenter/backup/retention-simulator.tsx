import { type Retention, simulateRetention } from '@ryokan/api/retention.ts';
import { useMemo, useState } from 'react';
import { SelectField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import './retention-simulator.css';
import { areValidCounts, RetentionFields } from './retention-fields.tsx';

/** Backup intervals in hours, mapped to their labels. */
const intervals = {
  '1': 'retention.hourly',
  '6': 'retention.sixHours',
  '24': 'retention.daily',
  '168': 'retention.weekly',
} as const;

const day = 86_400_000;
const weeks = 53;
const simulatedDays = weeks * 7;

/** Simulates which backups the retention rules would keep after one year. */
export function RetentionSimulator() {
  const t = useT();
  const format = useFormat();
  const [hours, setHours] = useState('24');
  const [keep, setKeep] = useState<Readonly<Record<string, string>>>({
    'keep-last': '3',
    'keep-daily': '7',
    'keep-weekly': '4',
    'keep-monthly': '6',
  });
  const [now] = useState(() => Date.now());
  const times = useMemo(() => {
    const retention = Object.fromEntries(
      Object.entries(keep).map(([rule, count]) => [rule, Math.min(999, Number(count) || 0)]),
    ) as Retention;
    return simulateRetention(retention, Number(hours), simulatedDays, now);
  }, [keep, hours, now]);
  const oldest = times.at(-1);
  return (
    <div className="ry-retention-page">
      <p>{t('retention.intro')}</p>
      <div className="ry-form-grid">
        <SelectField
          id="rhythm"
          label={t('retention.rhythm')}
          value={hours}
          onChange={setHours}
          choices={Object.entries(intervals).map(([value, words]) => ({ value, label: t(words) }))}
        />
        <RetentionFields value={keep} onChange={setKeep} />
      </div>
      {areValidCounts(keep) ? (
        <>
          <p aria-live="polite">
            <strong>{t('retention.result', { count: times.length })}</strong>{' '}
            {oldest === undefined ? null : t('retention.oldest', { time: format.day(oldest / 1000) })}
          </p>
          <Calendar times={times} now={now} />
          <details>
            <summary>{t('retention.list')}</summary>
            <ol className="ry-retention-list">
              {times.map((time) => (
                <li key={time}>{format.dateTime(time / 1000)}</li>
              ))}
            </ol>
          </details>
        </>
      ) : null}
    </div>
  );
}

/** Calendar with one column per week, newest on the right. Days with a backup are filled. */
function Calendar({ times, now }: { times: readonly number[]; now: number }) {
  const t = useT();
  const format = useFormat();
  const midnight = new Date(now).setHours(0, 0, 0, 0);
  const weekday = (new Date(now).getDay() + 6) % 7;
  const kept = new Map<number, number>();
  for (const time of times) {
    const ago = Math.round((midnight - new Date(time).setHours(0, 0, 0, 0)) / day);
    kept.set(ago, (kept.get(ago) ?? 0) + 1);
  }
  const cells = Array.from({ length: simulatedDays }, (_, ago) => {
    const place = ago + 6 - weekday;
    const [column, row] = [weeks - 1 - Math.floor(place / 7), 6 - (place % 7)];
    return { ago, column, row, count: kept.get(ago) ?? 0 };
  });
  return (
    <svg
      className="ry-retention"
      role="img"
      aria-label={t('retention.calendar')}
      viewBox={`0 0 ${weeks * 12} ${7 * 12}`}
    >
      {cells
        .filter(({ column }) => column >= 0)
        .map(({ ago, column, row, count }) => (
          <rect
            key={ago}
            className={count > 0 ? 'ry-kept' : undefined}
            x={column * 12 + 1}
            y={row * 12 + 1}
            width={10}
            height={10}
            rx={2}
          >
            {count > 0 ? <title>{format.day((midnight - ago * day) / 1000)}</title> : null}
          </rect>
        ))}
    </svg>
  );
}
