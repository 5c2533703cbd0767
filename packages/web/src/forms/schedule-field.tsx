import { scheduleAnalyze } from '@ryokan/api/methods/cluster/cluster-jobs.ts';
import { calendarEventProblem } from '@ryokan/api/schema/calendar-event.ts';
import { useDeferredValue } from 'react';
import { useCall } from '../api/query.ts';
import { useT } from '../i18n/index.ts';
import { useFormat } from '../util/use-format.ts';
import { TextField } from './fields.tsx';

export const isSchedule = (text: string): boolean => calendarEventProblem(text.trim()) === undefined;

/** When a job runs, as a calendar event; says when that would be next. */
export function ScheduleField(props: {
  id: string;
  value: string;
  onChange: (value: string) => void;
  /** Offered while one types. */
  suggestions: readonly string[];
}) {
  const t = useT();
  return (
    <TextField
      {...props}
      label={t('schedule.title')}
      mono
      required
      problem={isSchedule(props.value) ? undefined : t('schedule.invalid')}
      help={<NextRuns schedule={props.value} />}
    />
  );
}

/** The node's answer, as schedules go by its clock and time zone. */
function NextRuns({ schedule }: { schedule: string }) {
  const t = useT();
  const format = useFormat();
  const asked = useDeferredValue(schedule.trim());
  const { data = [] } = useCall(
    scheduleAnalyze,
    { schedule: asked, iterations: 3 },
    { enabled: isSchedule(asked), staleTime: 60_000 },
  );
  const times = data.map(({ timestamp }) => format.dateTime(timestamp));
  return times.length === 0 ? null : t('schedule.nextRuns', { times: times.join(' · ') });
}
