import { Button } from '@patternfly/react-core';
import { guestAction } from '@ryokan/api/guest-actions.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { useT } from '../../../i18n/index.ts';
import { runAction } from '../actions/guest-run.ts';
import type { GuestTabProps } from '../tab-props.ts';

/**
 * Placeholder for content that requires a running guest. Explains why it is empty and offers a Start button.
 */
export function StoppedGuest({ guest, state, body }: GuestTabProps & { body?: string }) {
  const t = useT();
  const start = guestAction('start', state);
  return (
    <Empty
      title={t('console.notRunning')}
      action={
        start.allowed ? (
          <Button onClick={() => void runAction(guest, 'start')}>{t('guest.start')}</Button>
        ) : null
      }
    >
      {body ?? t('console.notRunningBody')}
    </Empty>
  );
}
