import type { ResultOf } from '@ryokan/api/method.ts';
import { healthReport } from '@ryokan/api/methods/cluster/health.ts';
import { useCall } from '../../../api/query.ts';
import { Badge } from '../../../components/badge.tsx';
import { useT } from '../../../i18n/index.ts';

export type Report = ResultOf<typeof healthReport>;
export type Finding = Report['findings'][number];
export type Level = Finding['severity'] | Report['status'];

export const useReport = (enabled = true) =>
  useCall(healthReport, {}, { enabled, everyMs: 30_000, staleTime: 0 });

/** Most severe first. */
const levels: readonly Level[] = ['danger', 'warning', 'unknown', 'info', 'ok'];
const tones = { danger: 'bad', warning: 'warn', unknown: 'quiet', info: 'info', ok: 'good' } as const;
const labels = {
  danger: 'findings.level.danger',
  warning: 'word.warning',
  unknown: 'findings.level.unknown',
  info: 'findings.level.info',
  ok: 'findings.level.ok',
} as const;

export const orderOf = (level: Level): number => levels.indexOf(level);

export function SeverityBadge({ level }: { level: Level }) {
  const t = useT();
  return <Badge tone={tones[level]}>{t(labels[level])}</Badge>;
}
