/** Shows what an action did, and reverts it. */
import './logs.css';
import { nodeFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { type UndoableAction, undoList, undoRun } from '@ryokan/api/methods/node/undo.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useQuery } from '@tanstack/react-query';
import { retryOnNewConnection } from '../../api/new-connection.ts';
import { queryClient } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { trackTask } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { openUndo } from '../../api/undo.ts';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { toast } from '../../components/feedback/toasts.tsx';
import { type Check, FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useFormat } from '../../util/use-format.ts';

const textOf = (action: UndoableAction, key: 'text' | 'note' | 'blocked'): string =>
  localized(textIn(action, key) ?? '');

/** `ids` has the newest action first. */
export default function UndoDialog({ ids }: { readonly ids: readonly string[] }) {
  const t = useT();
  const format = useFormat();
  const { data, error, isLoading } = useQuery({
    queryKey: ['undo-dialog', ids],
    queryFn: async () => (await Promise.all(ids.map((id) => api.call(undoList, { id })))).flat(),
    gcTime: 0,
    staleTime: Number.POSITIVE_INFINITY,
  });
  const actions = data ?? [];
  const [newest] = actions;
  const requests = actions.map(({ node, id }) => requestOf(undoRun, { node, id }));
  // An older action may be blocked only by a newer one in this list.
  const refusal = newest ? newest.blocked && textOf(newest, 'blocked') : data && t('undo.gone');
  const checks: Check[] = [
    ...(refusal ? [{ state: 'error', text: refusal } as const] : []),
    ...actions.flatMap((action) =>
      action.note ? [{ state: 'warning', text: textOf(action, 'note') } as const] : [],
    ),
  ];
  async function undo(): Promise<void> {
    let hasTask = false;
    for (const { node, id } of actions) {
      const { upid, trial } = await api.call(undoRun, { node, id });
      if (trial) await retryOnNewConnection((signal) => api.call(nodeFirewall.keep, { node }, { signal }));
      trackTask(upid);
      hasTask ||= upid !== undefined;
    }
    if (!hasTask) toast({ variant: 'success', title: t('undo.done') });
  }
  // Any page can show what the undo changes.
  const refresh = () =>
    void queryClient.invalidateQueries({ predicate: ({ queryKey }) => !isOwnQuery(queryKey[0]) });
  return (
    <FormDialog
      title={t('undo.title')}
      submit={t('undo.action')}
      ready={newest !== undefined}
      checking={isLoading}
      checks={checks}
      request={requests}
      preview={refusal ? false : requests.slice(0, 1)}
      onSubmit={() => undo().finally(refresh)}
      onClose={() => openUndo(undefined)}
    >
      {error ? <ErrorNotice error={error} /> : null}
      {actions.map((action) => (
        <div key={action.id} className="ry-undo-action">
          <p>{textOf(action, 'text')}</p>
          <p className="ry-subtle">
            {[format.dateTime(action.time), action.user].filter(Boolean).join(', ')}
          </p>
          {action.changes.length > 0 ? <pre lang="en">{action.changes.join('\n')}</pre> : null}
        </div>
      ))}
    </FormDialog>
  );
}

const isOwnQuery = (key: unknown): boolean => key === 'undo-dialog' || key === 'dry-run';
