import { scheduleAnalyze } from '@ryokan/api/methods/cluster/cluster-jobs.ts';
import { calendarEventProblem, parseCalendarEvent } from '@ryokan/api/schema/calendar-event.ts';
import { useDeferredValue } from 'react';
import { useCall } from '../api/query.ts';
import { useT } from '../i18n/index.ts';
import { usePreferences } from '../util/preferences.ts';
import { useScheduleWords } from '../util/use-schedule-words.ts';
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

/** Shows a human-readable schedule and its next runs, in the node's time zone instead of the browser's. */
function NextRuns({ schedule }: { schedule: string }) {
  const t = useT();
  const { language } = usePreferences();
  const inWords = useScheduleWords();
  const deferredSchedule = useDeferredValue(schedule.trim());
  const { data = [] } = useCall(
    scheduleAnalyze,
    { schedule: deferredSchedule, iterations: 3 },
    { enabled: isSchedule(deferredSchedule), staleTime: 60_000 },
  );
  if (!isSchedule(schedule)) return null;
  const timeZone = parseCalendarEvent(schedule).utc ? 'UTC' : data[0]?.timezone;
  const format = new Intl.DateTimeFormat(language, {
    ...({ month: 'short', day: 'numeric', weekday: 'short', hour: '2-digit', minute: '2-digit' } as const),
    hourCycle: 'h23',
    ...(timeZone === undefined ? { timeZoneName: 'short' } : { timeZone }),
  });
  const times = data.map(({ timestamp }) => format.format(timestamp * 1000));
  return (
    <>
      {inWords(schedule)}
      <br />
      {t('schedule.nextRuns', { times: times.join(' · ') || '–' })}
    </>
  );
}
