import { nodeAptCleanup, nodeAptCleanupPlan } from '@ryokan/api/methods/node/packages.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { CheckField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';

const keepLabels = {
  fallback: 'updates.keep.fallback',
  newest: 'updates.keep.newest',
  pinned: 'updates.keep.pinned',
  required: 'updates.keep.required',
  running: 'updates.keep.running',
} as const;

/** Offers to remove old kernels and downloaded packages, and shows why the other kernels are kept. */
export function CleanupDialog({ node, onClose }: { node: string; onClose: () => void }) {
  const t = useT();
  const format = useFormat();
  const answer = useCall(nodeAptCleanupPlan, { node });
  const old = answer.data?.kernels.filter(({ keep }) => !keep) ?? [];
  const hasDownloads = Boolean(answer.data?.downloads);
  const [kernels, setKernels] = useShownState<boolean>(old.length > 0, true, false);
  const [downloads, setDownloads] = useShownState<boolean>(hasDownloads, true, false);
  return (
    <ConfirmDialog
      title={t('updates.cleanupTitle', { node })}
      confirm={t('updates.cleanup')}
      disabled={!kernels && !downloads}
      onClose={onClose}
      request={requestOf(nodeAptCleanup, { node, kernels, downloads, digest: answer.data?.digest ?? '' })}
    >
      <Loaded answer={answer}>
        {(plan) => (
          <div className="ry-updates-stack">
            {old.length > 0 ? (
              <CheckField
                id="clean-kernels"
                label={t('updates.cleanKernels', {
                  size: format.bytes(old.reduce((sum, { size }) => sum + size, 0)),
                  releases: old.map(({ release }) => release).join(', '),
                })}
                value={kernels}
                onChange={setKernels}
              />
            ) : null}
            {hasDownloads ? (
              <CheckField
                id="clean-downloads"
                label={t('updates.cleanDownloads', { size: format.bytes(plan.downloads) })}
                value={downloads}
                onChange={setDownloads}
              />
            ) : null}
            {old.length > 0 || hasDownloads ? null : <p>{t('updates.nothingToClean')}</p>}
            <div className="ry-updates-lines">
              {plan.kernels.map(({ release, keep }) =>
                keep ? (
                  <span key={release}>
                    <span className="ry-id">{release}</span> ({t(keepLabels[keep])})
                  </span>
                ) : null,
              )}
              {plan['boot-free'] === undefined ? null : (
                <span>{t('updates.bootFree', { size: format.bytes(plan['boot-free']) })}</span>
              )}
            </div>
          </div>
        )}
      </Loaded>
    </ConfirmDialog>
  );
}
