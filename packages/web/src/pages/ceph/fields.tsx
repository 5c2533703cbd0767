/** Form fields that several Ceph dialogs share. */
import { useChoice } from '../../forms/core/shown-state.ts';
import { SelectField } from '../../forms/fields.tsx';
import { useT } from '../../i18n/index.ts';
import type { Format } from '../../util/use-format.ts';
import { useCeph } from './use-ceph.ts';

/** Selects an online node, or is fixed to the node of the page. Nodes in `taken` come last. */
export function useNodeChoice(taken: readonly (string | undefined)[] = []) {
  const t = useT();
  const { onlyNode, onlineNodes } = useCeph();
  const nodes = onlyNode === undefined ? onlineNodes : [onlyNode];
  const [node, setNode] = useChoice(
    nodes,
    nodes.find((name) => !taken.includes(name)),
  );
  const field = (
    <SelectField id="ceph-node" label={t('column.node')} value={node} onChange={setNode} choices={nodes} />
  );
  return [node, field] as const;
}

interface Disk {
  readonly devpath: string;
  readonly size: number;
  readonly type: string;
  readonly model?: string | undefined;
  readonly serial?: string | undefined;
}

export const describeDisk = ({ devpath, size, type, model, serial }: Disk, format: Format): string =>
  `${devpath} (${[format.bytes(size), type, model, serial].filter(Boolean).join(', ')})`;
