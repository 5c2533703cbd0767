/** Output of a stack's services. */
import { stackLogs } from '@ryokan/api/methods/guests/stacks.ts';
import { useCall } from '../../../api/query.ts';
import type { Guest } from '../../../api/rows.ts';
import { CodeBlock } from '../../../components/code-block.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { LogOutput } from '../../../components/feedback/log-output.tsx';
import { Advanced } from '../../../forms/core/advanced.tsx';
import { useT } from '../../../i18n/index.ts';
import { useVisible } from '../../../util/use-visible.ts';

const lines = 500;

export function ServiceLogDialog(props: { guest: Guest; service: string; onClose: () => void }) {
  const t = useT();
  const { service } = props;
  const { node, vmid } = props.guest;
  const answer = useCall(stackLogs, { node, vmid, service, lines }, { everyMs: useVisible() ? 3_000 : 0 });
  const title = t('stack.logOf', { service });
  return (
    <Dialog
      size="large"
      title={title}
      about={t('stack.logHelp', { lines, command: `ryokan logs ${vmid} ${service} --follow` })}
      onClose={props.onClose}
    >
      <Loaded answer={answer}>
        {({ text }) => (text === '' ? <p>{t('stack.noOutput')}</p> : <LogOutput text={text} label={title} />)}
      </Loaded>
    </Dialog>
  );
}

/** Shows the last lines of what made the latest launch or change fail, if it did. They are read on each mount. */
export function FailureOutput({ guest, isCollapsed }: { guest: Guest; isCollapsed?: boolean }) {
  const t = useT();
  const { node, vmid } = guest;
  const { data, isFetchedAfterMount } = useCall(stackLogs, { node, vmid, failed: true }, { staleTime: 0 });
  if (!isFetchedAfterMount || !data?.text) return null;
  const block = <CodeBlock title={t('stack.failureOutput')} text={data.text} />;
  return (
    <div className="ry-stack-failure">
      {isCollapsed ? <Advanced title={t('stack.lastChangeFailed')}>{block}</Advanced> : block}
    </div>
  );
}
