import { Button } from '@patternfly/react-core';
import { useRouteError } from 'react-router';
import { useT } from '../../i18n/index.ts';
import { ErrorNotice } from './error-notice.tsx';

/**
 * Error page shown when a route throws, either because of a bug or because the build was replaced while the
 * page was open.
 */
export function PageCrash() {
  const t = useT();
  const error = useRouteError();
  return (
    <div className="ry-crash">
      <ErrorNotice title={t('crash.title')} error={error} />
      <p>{t('crash.advice')}</p>
      <Button variant="primary" onClick={() => location.reload()}>
        {t('crash.reload')}
      </Button>
    </div>
  );
}
