import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { RootButton } from '../../../components/root-button.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { PurgeButton } from '../settings/purge-dialog.tsx';
import { useCeph } from '../use-ceph.ts';
import { InstallNotice } from './install.tsx';
import { SetupRun, useSetupState } from './setup-run.tsx';
import { SetupWizard } from './setup-wizard.tsx';

/** The Ceph page before Ceph runs. */
export function Welcome() {
  const t = useT();
  const { summary, mayModify, onlineNodes } = useCeph();
  const [isOpen, setOpen] = useState(false);
  const answer = useSetupState();
  const open = () => {
    // Disks and networks may have changed since the page was opened.
    void answer.refetch();
    setOpen(true);
  };
  const actions = (
    <>
      <RootButton onClick={open}>{t('ceph.setup')}</RootButton>
      {summary.state === 'no-monitor' ? <PurgeButton /> : null}
    </>
  );
  return (
    <Loaded answer={answer}>
      {(state) => (
        <div className="ry-ceph-stack ry-ceph-page">
          <SetupRun />
          {/* Ceph runs on other nodes, but the node that serves this page lacks the packages. */}
          {state.configured && !state.run ? (
            <>
              <p>{localized(textIn(summary, 'text') ?? '')}</p>
              {onlineNodes.map((node) => (
                <InstallNotice key={node} node={node} />
              ))}
            </>
          ) : null}
          {state.configured || state.run ? null : (
            <Empty title={t('ceph.welcome')} action={mayModify ? actions : undefined}>
              {t('ceph.welcomeBody')}
            </Empty>
          )}
          {isOpen ? <SetupWizard state={state} onClose={() => setOpen(false)} /> : null}
        </div>
      )}
    </Loaded>
  );
}
