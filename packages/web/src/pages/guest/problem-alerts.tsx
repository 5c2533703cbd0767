import { AlertActionLink } from '@patternfly/react-core';
import { guestAction } from '@ryokan/api/guest-actions.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { lazy, Suspense, useState } from 'react';
import { hasAreaPrivilege } from '../../api/session.ts';
import { Alert } from '../../components/feedback/alert.tsx';
import { type PlainKey, useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { runAction } from './actions/guest-run.ts';
import { FreezeAlert } from './freeze-notice.tsx';
import type { GuestTabProps } from './tab-props.ts';

const RepairDialog = lazy(() => import('./actions/repair-dialog.tsx'));
const StandbyAlert = lazy(() => import('../standby/standby-alert.tsx'));

/**
 * Alert titles by QEMU run state. The alert body comes from the node and explains what happened and what to
 * do.
 */
const titles: Readonly<Record<string, PlainKey>> = {
  'io-error': 'trouble.ioError',
  'guest-panicked': 'trouble.panicked',
  watchdog: 'trouble.watchdog',
  'internal-error': 'trouble.internalError',
};

/**
 * Shows alerts for problems that keep a guest from working, such as an unreadable config or a QEMU error
 * state.
 */
export function GuestProblemAlerts(
  props: GuestTabProps & { error: AnyText | undefined; warning: AnyText | undefined },
) {
  const t = useT();
  const { guest, state, error } = props;
  // The freeze explains why QEMU does not respond.
  const warning = guest['ha-frozen'] ? undefined : props.warning;
  const [repairing, setRepairing] = useState(false);
  const title = titles[state.qmpstatus ?? ''] ?? 'guest.warning';
  // QEMU refuses to resume from these states without a reset.
  const needsReset = state.qmpstatus === 'internal-error' || state.qmpstatus === 'guest-panicked';
  const resume = guestAction('resume', state).allowed && state.status !== 'stopped' && !needsReset;
  return (
    <>
      <FreezeAlert guest={guest} />
      <Suspense fallback={null}>{guest.standby ? <StandbyAlert guest={guest} /> : null}</Suspense>
      {error ? (
        <Alert
          isInline
          variant="danger"
          title={t('guest.configError')}
          className="ry-span"
          {...(hasAreaPrivilege('dc', 'Sys.Modify')
            ? {
                actionLinks: (
                  <AlertActionLink onClick={() => setRepairing(true)}>{t('repair.open')}</AlertActionLink>
                ),
              }
            : {})}
        >
          {localized(error)}
        </Alert>
      ) : null}
      {warning || titles[state.qmpstatus ?? ''] ? (
        <Alert
          isInline
          variant="warning"
          title={t(title)}
          className="ry-span"
          {...(resume
            ? {
                actionLinks: (
                  <AlertActionLink onClick={() => void runAction(guest, 'resume')}>
                    {t('guest.resume')}
                  </AlertActionLink>
                ),
              }
            : {})}
        >
          {localized(warning ?? '')}
          {state.qmpstatus === 'io-error' ? <p className="ry-advice">{t('trouble.ioErrorBody')}</p> : null}
        </Alert>
      ) : null}
      <Suspense fallback={null}>
        {repairing ? <RepairDialog guest={guest} onClose={() => setRepairing(false)} /> : null}
      </Suspense>
    </>
  );
}
