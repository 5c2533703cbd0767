import { FormSelect, FormSelectOption } from '@patternfly/react-core';
import { useSearchParams } from 'react-router';
import { useOnlineNodeNames } from '../../api/hooks.ts';
import { useChoice } from '../../forms/core/shown-state.ts';
import { useT } from '../../i18n/index.ts';

/** Returns the node whose files a table lists, and the select for its toolbar. */
export function useNodeSelect() {
  const t = useT();
  const nodes = useOnlineNodeNames();
  const [node, setNode] = useChoice(nodes, useSearchParams()[0].get('node') ?? undefined);
  const select = nodes.length > 1 && (
    <FormSelect
      aria-label={t('column.node')}
      className="ry-kind"
      value={node}
      onChange={(_, next) => setNode(next)}
    >
      {nodes.map((name) => (
        <FormSelectOption key={name} value={name} label={name} />
      ))}
    </FormSelect>
  );
  return [node, select] as const;
}
