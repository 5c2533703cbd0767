import type { ResultOf } from '@ryokan/api/method.ts';
import type { clusterJoinCheck } from '@ryokan/api/methods/cluster/cluster-join.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import { CheckList, textOfCheck } from './checks.tsx';

type Result = ResultOf<typeof clusterJoinCheck>;
type Message = Result['notes'][number];

/** Shows the results of the pre-join check and the changes that joining will make. */
export function JoinCheck({ result }: { result: Result }) {
  const t = useT();
  const { checks, blockers, conflicts, notes, files } = result;
  return (
    <div className="ry-join-check" role="status">
      <CheckList checks={checks} />
      <List variant="danger" title={t('cluster.joinBlocked')} messages={blockers} />
      <List variant="warning" title={t('cluster.joinConflicts')} messages={conflicts} />
      <List variant="info" title={t('cluster.joinNotes')} messages={notes} />
      <Files title={t('cluster.joinReplaced')} paths={files.replace} isOpen />
      <Files title={t('cluster.joinMerged')} paths={files.merge} />
      <Files title={t('cluster.joinKept')} paths={files.keep} />
    </div>
  );
}

function List(props: {
  variant: 'danger' | 'warning' | 'info';
  title: string;
  messages: readonly Message[];
}) {
  if (props.messages.length === 0) return null;
  return (
    <Alert isInline variant={props.variant} title={props.title}>
      <ul className="ry-join-changes">
        {props.messages.map((message) => (
          <li key={message.text}>{textOfCheck(message)}</li>
        ))}
      </ul>
    </Alert>
  );
}

function Files({ title, paths, isOpen }: { title: string; paths: readonly string[]; isOpen?: boolean }) {
  if (paths.length === 0) return null;
  return (
    <details open={isOpen}>
      <summary>{`${title}: ${paths.length}`}</summary>
      <ul className="ry-join-changes">
        {paths.map((path) => (
          <li key={path}>
            <code>{path}</code>
          </li>
        ))}
      </ul>
    </details>
  );
}
