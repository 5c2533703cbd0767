import { Button } from '@patternfly/react-core';
import { lxcOutput } from '@ryokan/api/methods/lxc/lxc-application.ts';
import { Navigate } from 'react-router';
import { useGuestConfig } from '../../../../api/hooks.ts';
import { useCall } from '../../../../api/query.ts';
import { pathOf } from '../../../../api/rows.ts';
import { Panel } from '../../../../components/facts.tsx';
import { Loaded } from '../../../../components/feedback/loaded.tsx';
import { LogOutput } from '../../../../components/feedback/log-output.tsx';
import { useT } from '../../../../i18n/index.ts';
import { useVisible } from '../../../../util/use-visible.ts';
import type { GuestTabProps } from '../../tab-props.ts';
import './log-tab.css';

const lines = 1000;

/** Only an application container has a log. */
export default function LogTab(props: GuestTabProps) {
  return (
    <Loaded answer={useGuestConfig(props.guest)}>
      {(config) =>
        config['oci-config'] === undefined ? (
          <Navigate to={`${pathOf(props.guest)}/summary`} replace />
        ) : (
          <Log {...props} />
        )
      }
    </Loaded>
  );
}

function Log({ guest: { node, vmid } }: GuestTabProps) {
  const t = useT();
  const answer = useCall(lxcOutput, { node, vmid, lines }, { everyMs: useVisible() ? 2_000 : 0 });
  return (
    <Loaded answer={answer}>
      {({ text }) => (
        <div className="ry-summary">
          <Panel
            title={t('app.output')}
            className="ry-span ry-application-log"
            actions={
              <Button variant="link" size="sm" onClick={() => navigator.clipboard.writeText(text)}>
                {t('task.copyLog')}
              </Button>
            }
          >
            {text === '' ? <p>{t('app.noOutput')}</p> : <LogOutput text={text} label={t('app.output')} />}
            <p className="ry-subtle">{t('app.logHelp', { lines, command: `ryokan logs ${vmid} --all` })}</p>
          </Panel>
        </div>
      )}
    </Loaded>
  );
}
