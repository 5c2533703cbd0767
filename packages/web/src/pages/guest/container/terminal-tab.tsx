import { Button } from '@patternfly/react-core';
import { guestAction } from '@ryokan/api/guest-actions.ts';
import { useGuestConfig } from '../../../api/hooks.ts';
import { useT } from '../../../i18n/index.ts';
import { openConsoleWindow } from '../actions/guest-run.ts';
import { GuestTerminal } from '../console/guest-terminal.tsx';
import { StoppedGuest } from '../console/stopped-guest.tsx';
import type { GuestTabProps } from '../tab-props.ts';

/**
 * Console tab of a container. Depending on the `cmode` option, it opens a login terminal, the console device
 * or a shell.
 */
export default function TerminalTab({ guest, state }: GuestTabProps) {
  const t = useT();
  const { data: config } = useGuestConfig(guest);
  return (
    <GuestTerminal
      guest={guest}
      available={guestAction('console', state).allowed}
      once={config?.cmode === 'shell'}
      off={<StoppedGuest guest={guest} state={state} />}
      actions={
        <Button variant="secondary" size="sm" onClick={() => openConsoleWindow(guest)}>
          {t('console.window')}
        </Button>
      }
    />
  );
}
