import { scheduleAnalyze } from '@ryokan/api/methods/cluster/cluster-jobs.ts';
import { calendarEventProblem } from '@ryokan/api/schema/calendar-event.ts';
import { useDeferredValue } from 'react';
import { useCall } from '../api/query.ts';
import { useT } from '../i18n/index.ts';
import { useFormat } from '../util/use-format.ts';
import { TextField } from './fields.tsx';

export const isSchedule = (text: string): boolean => calendarEventProblem(text.trim()) === undefined;

/** Input for a job schedule in calendar event syntax, with a preview of the next runs. */
export function ScheduleField(props: {
  id: string;
  value: string;
  onChange: (value: string) => void;
  /** Autocomplete suggestions. */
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

/** Shows the next run times. The node computes them, because schedules use its clock and time zone. */
function NextRuns({ schedule }: { schedule: string }) {
  const t = useT();
  const format = useFormat();
  const deferredSchedule = useDeferredValue(schedule.trim());
  const { data = [] } = useCall(
    scheduleAnalyze,
    { schedule: deferredSchedule, iterations: 3 },
    { enabled: isSchedule(deferredSchedule), staleTime: 60_000 },
  );
  const times = data.map(({ timestamp }) => format.dateTime(timestamp));
  return times.length === 0 ? null : t('schedule.nextRuns', { times: times.join(' · ') });
}
