import { Button } from '@patternfly/react-core';
import { alertsStatus } from '@ryokan/api/methods/cluster/alerts.ts';
import { lazy, Suspense, useState } from 'react';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { Panel } from '../../../components/facts.tsx';
import { useT } from '../../../i18n/index.ts';
import { setPreferences, usePreferences } from '../../../util/preferences.ts';
import './alert-question.css';

const AlertSetup = lazy(() => import('./alert-setup.tsx'));

const postponeMs = 7 * 86_400_000;

/** Asks the server whether alerts reach anyone, but only for a user who may change that. */
export function useAlertStatus() {
  const can = useCan();
  const mayConnect = can('/', 'Sys.AccessNetwork') || (can('/', 'Sys.Audit') && can('/', 'Sys.Modify'));
  const enabled = mayConnect && can('/mapping/notifications', 'Mapping.Modify');
  const { data, isLoading, isFetched } = useCall(alertsStatus, {}, { enabled });
  return { alerts: enabled ? data : undefined, isLoading: isLoading && !isFetched };
}

/** Asks where alerts go until a test message has been confirmed. It is not a dialog, so the page stays usable. */
export function AlertQuestion({ canPostpone = false }: { canPostpone?: boolean }) {
  const t = useT();
  const { alerts } = useAlertStatus();
  const isPostponed = usePreferences().alertsPostponedUntilMs > Date.now() && canPostpone;
  const [choice, setChoice] = useState<string>();
  if (!alerts || alerts.status === 'confirmed' || isPostponed) return null;
  const [first] = alerts.targets;
  return (
    <Panel title={t('alerts.question')} className="ry-span ry-alert-question">
      <p>
        {first ? t('alerts.unconfirmed', { targets: alerts.targets.join(', ') }) : t('alerts.unreachable')}
      </p>
      <div className="ry-alert-answers">
        <Button size="sm" onClick={() => setChoice(first ? `target:${first}` : 'smtp')}>
          {t(first ? 'alerts.check' : 'alerts.setUp')}
        </Button>
        {canPostpone ? (
          <Button
            size="sm"
            variant="link"
            onClick={() => setPreferences({ alertsPostponedUntilMs: Date.now() + postponeMs })}
          >
            {t('alerts.postpone')}
          </Button>
        ) : null}
      </div>
      {choice === undefined ? null : (
        <Suspense>
          <AlertSetup initial={choice} targets={alerts.targets} onClose={() => setChoice(undefined)} />
        </Suspense>
      )}
    </Panel>
  );
}
