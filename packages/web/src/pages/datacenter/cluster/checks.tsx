import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { clusterChangeCheck } from '@ryokan/api/methods/cluster/cluster-config.ts';
import { textFromWire } from '@ryokan/api/text.ts';
import { useCall } from '../../../api/query.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import './cluster.css';

type Check = ResultOf<typeof clusterChangeCheck>['checks'][number];

const variants = { ok: 'success', warning: 'warning', error: 'danger' } as const;

export const textOfCheck = ({ text, message }: Pick<Check, 'text' | 'message'>): string =>
  localized(textFromWire(message) ?? text);

export function CheckList({ checks }: { checks: readonly Check[] }) {
  return checks.map((check) => (
    <Alert key={check.text} isInline isPlain variant={variants[check.state]} title={textOfCheck(check)} />
  ));
}

/** Shows the preflight checks for creating a cluster, leaving it or removing a node. */
export function ChangeChecks(props: ParamsOf<typeof clusterChangeCheck>) {
  const t = useT();
  const query = useCall(clusterChangeCheck, props);
  const isLoading = !query.data && !query.error;
  return (
    <div className="ry-join-check" role="status">
      {isLoading ? (
        <p className="ry-subtle">{t('cluster.checking')}</p>
      ) : (
        <Loaded answer={query}>{({ checks }) => <CheckList checks={checks} />}</Loaded>
      )}
    </div>
  );
}
