import { scheduleAnalyze } from '@ryokan/api/methods/cluster/cluster-jobs.ts';
import { useCall } from '../api/query.ts';
import { useT } from '../i18n/index.ts';
import { usePreferences } from './preferences.ts';
import { scheduleInWords } from './schedule-words.ts';

/** Returns a function that formats a schedule as human-readable text, with the node's time zone. */
export function useScheduleWords(): (schedule: string | undefined) => string {
  const t = useT();
  const { language } = usePreferences();
  const { data } = useCall(scheduleAnalyze, { schedule: 'daily', iterations: 1 }, { staleTime: 60_000 });
  return (schedule = '') => scheduleInWords(schedule, t, language, data?.[0]?.timezone);
}
