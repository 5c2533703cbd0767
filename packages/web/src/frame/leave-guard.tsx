/** Asks before a link, the Back button, a reload or closing the tab discards input. */
import { Button } from '@patternfly/react-core';
import { useEffect } from 'react';
import { type Location, useBlocker } from 'react-router';
import { session } from '../api/session.ts';
import { Dialog } from '../components/dialog.tsx';
import { hasUnsavedInput } from '../forms/core/unsaved-input.ts';
import { useT } from '../i18n/index.ts';

/** Other parameters, such as `task`, keep the page and its input. */
const viewOf = ({ pathname, search }: Location) => `${pathname} ${new URLSearchParams(search).get('part')}`;

export function LeaveGuard() {
  const t = useT();
  const blocker = useBlocker(
    ({ currentLocation, nextLocation }) =>
      session() !== undefined && viewOf(currentLocation) !== viewOf(nextLocation) && hasUnsavedInput(),
  );
  useEffect(() => {
    const ask = (event: BeforeUnloadEvent) => {
      if (hasUnsavedInput()) event.preventDefault();
    };
    window.addEventListener('beforeunload', ask);
    return () => window.removeEventListener('beforeunload', ask);
  }, []);
  // A dialog may close itself and navigate in one step.
  const isInputGone = blocker.state === 'blocked' && !hasUnsavedInput();
  useEffect(() => {
    if (isInputGone) blocker.proceed?.();
  }, [isInputGone, blocker]);
  if (blocker.state !== 'blocked' || isInputGone) return null;
  const stay = () => blocker.reset();
  return (
    <Dialog
      title={t('form.discardQuestion')}
      focus="#keep-editing"
      onClose={stay}
      buttons={
        <>
          <Button id="keep-editing" onClick={stay}>
            {t('form.keepEditing')}
          </Button>
          <Button variant="secondary" isDanger onClick={() => blocker.proceed()}>
            {t('form.discard')}
          </Button>
        </>
      }
    >
      <p>{t('form.leaveDiscards')}</p>
    </Dialog>
  );
}
