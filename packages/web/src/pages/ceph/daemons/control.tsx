/** Starts, stops and restarts a single daemon of any type. */
import { cephCmdSafety, cephRestart, cephStart, cephStop } from '@ryokan/api/methods/ceph/control.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useQuery } from '@tanstack/react-query';
import { requestOf } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { failedCheck } from '../../../forms/core/failed-check.ts';
import type { Check } from '../../../forms/form-dialog.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { TaskDialog } from '../task-dialog.tsx';
import { useCeph } from '../use-ceph.ts';

export type DaemonType = 'mon' | 'mgr' | 'mds' | 'osd';

export interface Daemon {
  readonly type: DaemonType;
  readonly id: string;
  readonly host: string;
}

export const serviceName = ({ type, id }: Daemon): string => `${type}.${id}`;

/**
 * Asks Ceph whether it can spare a daemon, and returns the result as properties of `TaskDialog`. The server
 * repeats the check, so a failed query does not block the form.
 */
export function useSafetyCheck({ type, id }: Omit<Daemon, 'host'>, action: 'stop' | 'destroy') {
  const t = useT();
  const { apiNode: node } = useCeph();
  const service = type === 'mgr' ? undefined : type;
  const { data, error, isLoading } = useQuery({
    // The key keeps `refreshCeph` from asking about a daemon that was just destroyed.
    queryKey: ['daemon-safety', type, id, action],
    queryFn: () =>
      // Ceph has no separate check for removing a metadata server.
      service
        ? api.call(cephCmdSafety, { node, service, id, action: type === 'mds' ? 'stop' : action })
        : null,
    gcTime: 0,
    retry: false,
  });
  const checks: Check[] = failedCheck(error, t);
  if (data?.safe) checks.push({ state: 'info', text: t('ceph.safe') });
  else if (data)
    checks.push({ state: 'warning', text: localized(textIn(data, 'status') ?? t('ceph.unsafe')) });
  return { checks, checking: isLoading, isUnsafe: data?.safe === 0 };
}

/** `offline` is the reason why the daemon's node cannot be reached, if so. */
export function controlEntries(
  t: Translate,
  daemon: Daemon,
  { isRunning, offline: reason }: { isRunning: boolean; offline: string | undefined },
  onOpen: (action: 'stop' | 'restart') => void,
): MenuEntry[] {
  const service = serviceName(daemon);
  const start = () =>
    void run(t('ceph.startFailed', { name: service }), () =>
      api.call(cephStart, { node: daemon.host, service }),
    );
  // A daemon that Ceph reports as down may still have a process, so it can always be stopped or restarted.
  return [
    ...(isRunning ? [] : [{ key: 'start', label: t('ceph.start'), reason, onClick: start }]),
    { key: 'restart', label: t('ceph.restart'), reason, onClick: () => onOpen('restart') },
    { key: 'stop', label: t('ceph.stop'), reason, onClick: () => onOpen('stop') },
  ];
}

const actions = {
  stop: { method: cephStop, label: 'ceph.stop', title: 'ceph.stopTitle', body: 'ceph.stopBody' },
  restart: {
    method: cephRestart,
    label: 'ceph.restart',
    title: 'ceph.restartTitle',
    body: 'ceph.restartBody',
  },
} as const;

export function ControlDialog(props: { action: 'stop' | 'restart'; daemon: Daemon; onClose: () => void }) {
  const t = useT();
  const { daemon } = props;
  const { method, label, title, body } = actions[props.action];
  const service = serviceName(daemon);
  return (
    <TaskDialog
      {...useSafetyCheck(daemon, 'stop')}
      danger
      title={t(title, { name: service })}
      submit={t(label)}
      risk={t('form.overrideRisk.blocked')}
      onClose={props.onClose}
      request={requestOf(method, { node: daemon.host, service })}
    >
      <p>{t(body, { node: daemon.host })}</p>
    </TaskDialog>
  );
}
