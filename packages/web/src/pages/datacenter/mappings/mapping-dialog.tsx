import { Button } from '@patternfly/react-core';
import { useNodeNames } from '../../../api/hooks.ts';
import { requestOf } from '../../../api/request.ts';
import { RowButton } from '../../../components/tables/value-table.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { EntryField } from './entry-field.tsx';
import { entryText, type MappingKind, type MappingRow, mappingKinds, mappingLists } from './mapping-kinds.ts';

/** Dialog for creating or editing a resource mapping and its per-node entries. */
export function MappingDialog({ row, onClose }: { row: MappingRow | undefined; onClose: () => void }) {
  const t = useT();
  const nodes = useNodeNames();
  const [{ kind, id, map, chosenNode, draft }, bind, set] = useFields({
    kind: (row?.kind ?? 'pci') as MappingKind,
    id: row?.id ?? '',
    map: (row?.map ?? []) as readonly string[],
    chosenNode: '',
    // The entry that is currently selected in the form. It is saved with the mapping even if the user has not
    // added it to the list.
    draft: '',
  });
  const { methods } = mappingKinds[kind];
  const form = useEditForm(methods.update, row);
  const [mdev, setMdev] = useShownState(kind === 'pci', row?.mdev ?? false);
  const node = chosenNode || (nodes[0] ?? '');
  const allEntries = draft === '' ? map : [...map, draft];
  const flag = kind === 'pci' && mdev !== row?.mdev ? { mdev } : {};
  const values = { ...form.changes, ...flag, id: id.trim(), map: [...allEntries] };
  return (
    <FormDialog
      title={row ? t('mappings.edit', { name: row.id }) : t('mappings.add')}
      submit={row ? t('action.save') : t('access.add')}
      rules={rulesOf(methods.create)}
      ready={id.trim() !== '' && allEntries.length > 0}
      onClose={onClose}
      request={row ? requestOf(methods.update, values) : requestOf(methods.create, values)}
      refresh={mappingLists}
    >
      {row ? null : (
        <>
          <SelectField
            id="mapping-kind"
            label={t('word.type')}
            value={kind}
            onChange={(next) => set({ kind: next as MappingKind, map: [], draft: '' })}
            choices={Object.entries(mappingKinds).map(([value, { label }]) => ({ value, label: t(label) }))}
          />
          <TextField
            {...bind('id', 'mapping-id')}
            label={t('column.name')}
            help={t('mappings.nameHelp')}
            required
            mono
          />
        </>
      )}
      <TextField id="mapping-description" label={t('access.comment')} {...form.text('description')} />
      {map.length === 0 ? null : (
        <ul aria-label={t('mappings.entries')}>
          {map.map((text) => (
            <li key={text} className="ry-inline-list">
              <span className="ry-id">{entryText(kind, text)}</span>
              <RowButton
                text={t('action.remove')}
                label={t('action.removeOf', { device: entryText(kind, text) })}
                onClick={() => set({ map: map.filter((entry) => entry !== text) })}
              />
            </li>
          ))}
        </ul>
      )}
      {nodes.length > 1 ? (
        <SelectField
          id="mapping-node"
          label={t('column.node')}
          value={node}
          onChange={(next) => set({ chosenNode: next, draft: '' })}
          choices={nodes}
        />
      ) : null}
      {node === '' ? null : (
        // The field keeps its selection in local state, so `key` remounts it for each new entry.
        <EntryField
          key={`${kind}/${node}/${map.length}`}
          kind={kind}
          node={node}
          taken={map}
          onChange={bind('draft').onChange}
        />
      )}
      <div>
        <Button
          variant="link"
          isInline
          isDisabled={draft === ''}
          onClick={() => set({ map: allEntries, draft: '' })}
        >
          {t('mappings.another')}
        </Button>
      </div>
      {kind === 'pci' ? (
        <CheckField
          id="mapping-mdev"
          label={t('mappings.mdev')}
          help={t('mappings.mdevHelp')}
          value={mdev}
          onChange={setMdev}
        />
      ) : null}
    </FormDialog>
  );
}
