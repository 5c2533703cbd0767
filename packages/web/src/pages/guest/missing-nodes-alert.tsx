import { Alert } from '../../components/feedback/alert.tsx';
import { useT } from '../../i18n/index.ts';
import './missing-nodes.css';

/** Warns that a list lacks the entries of these nodes. Renders nothing if there are none. */
export function MissingNodesAlert({ nodes }: { nodes: readonly string[] }) {
  const t = useT();
  if (nodes.length === 0) return null;
  return (
    <Alert
      className="ry-missing-nodes"
      variant="warning"
      isInline
      isPlain
      title={t('guest.missingNodes', { nodes: nodes.join(', ') })}
    />
  );
}
