import { DiffView } from '../../../components/feedback/diff-view.tsx';
import { useT } from '../../../i18n/index.ts';
import type { PendingChange } from './calls.ts';

/** Shows each changed interface with its added and removed lines. */
export function NetworkDiff({ change }: { change: PendingChange }) {
  const t = useT();
  const lines = change.stanzas.flatMap((stanza, index) => (index === 0 ? stanza : [' ', ...stanza]));
  return <DiffView path="/etc/network/interfaces" label={t('hostNetwork.diff')} lines={lines} />;
}
