import { AlertActionLink } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { nodeNatBridge, nodeWarnings } from '@ryokan/api/methods/node/nodes.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useQueries } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import { useNavigate } from 'react-router';
import { callKey } from '../../api/query.ts';
import { api, hasAreaPrivilege } from '../../api/session.ts';
import { NatBridgeDialog } from '../../forms/nat-bridge-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { Alert } from './alert.tsx';
import { Loading } from './loading.tsx';

type Warning = ResultOf<typeof nodeWarnings>[number];

/**
 * Shows node warnings above the page content. Rendering waits for the warnings so that they do not shift the
 * layout later. Failed requests are not retried, so an unreachable node does not block the page.
 */
export function WithNodeWarnings({ nodes, children }: { nodes: readonly string[]; children: ReactNode }) {
  const results = useQueries({
    queries: nodes.map((node) => ({
      queryKey: callKey(nodeWarnings, { node }),
      queryFn: ({ signal }: { signal: AbortSignal }) => api.call(nodeWarnings, { node }, { signal }),
      staleTime: Number.POSITIVE_INFINITY,
      retry: false,
    })),
  });
  if (results.some((result) => result.isPending)) return <Loading />;
  return (
    <div className="ry-summary">
      {nodes.flatMap((node, index) =>
        (results[index]?.data ?? []).map((warning) => (
          <NodeWarning key={`${node}/${warning.id}`} node={node} named={nodes.length > 1} warning={warning} />
        )),
      )}
      {children}
    </div>
  );
}

/** A single warning, with a link to fix the problem if one is available. */
function NodeWarning({ node, named, warning }: { node: string; named: boolean; warning: Warning }) {
  const t = useT();
  const navigate = useNavigate();
  const [offering, setOffering] = useState(false);
  const text = localized(textIn(warning, 'text') ?? '');
  const link =
    warning.action === nodeNatBridge.id && hasAreaPrivilege('nodes', 'Sys.Modify')
      ? { text: t('natBridge.offer'), onClick: () => setOffering(true) }
      : warning.id === 'initial-password'
        ? { text: t('account.changePassword'), onClick: () => void navigate('/account/password') }
        : undefined;
  return (
    <>
      <Alert
        isInline
        variant={warning.severity}
        title={named ? `${node}: ${text}` : text}
        className="ry-span"
        {...(link
          ? { actionLinks: <AlertActionLink onClick={link.onClick}>{link.text}</AlertActionLink> }
          : {})}
      />
      {offering ? <NatBridgeDialog node={node} onClose={() => setOffering(false)} /> : null}
    </>
  );
}
