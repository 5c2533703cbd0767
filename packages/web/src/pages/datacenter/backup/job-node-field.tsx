import { useNodeNames, useResources } from '../../../api/hooks.ts';
import { isGuest } from '../../../api/rows.ts';
import { SelectField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { type GuestSelection, matchingGuests } from './guest-selection.ts';

/** The node that a backup job is limited to, or '' for all nodes. Warns of the selected guests on other nodes. */
export function JobNodeField(props: {
  value: string;
  onChange: (node: string) => void;
  selection: GuestSelection;
}) {
  const t = useT();
  const { value, onChange, selection } = props;
  const nodes = useNodeNames();
  const selected = matchingGuests(selection, useResources().rows.filter(isGuest));
  const count = value === '' ? 0 : selected.filter(({ node }) => node !== value).length;
  return (
    <SelectField
      id="node"
      label={t('column.node')}
      warning={count > 0 ? t('backupJob.onOtherNodes', { node: value, number: count }) : undefined}
      value={value}
      onChange={onChange}
      empty={t('backupJob.allNodes')}
      choices={nodes}
    />
  );
}
