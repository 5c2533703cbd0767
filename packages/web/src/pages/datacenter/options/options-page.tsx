import { clusterOptionsGet } from '@ryokan/api/methods/cluster/cluster.ts';
import { optionText } from '@ryokan/api/methods/cluster/cluster-option-results.ts';
import { Fragment } from 'react';
import { useSearchParams } from 'react-router';
import { useIsSingleNode } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { RowButton, ValueGroup, ValueRow, ValueTable } from '../../../components/tables/value-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { choiceText, OptionDialog, type StoredOptions } from './option-dialog.tsx';
import { type OptionKey, optionGroups, options } from './option-list.ts';
import { changedFields, type OptionField, presetOf, readOption, withoutPassword } from './option-values.ts';

/** Lists all datacenter options with their values or defaults. */
export default function OptionsPage() {
  const t = useT();
  const query = useCall(clusterOptionsGet, {});
  return (
    <Loaded answer={query}>
      {/* Without Sys.Audit on /, the response lacks the digest and most options, which would look unset. */}
      {(stored) =>
        stored.digest === undefined ? <Empty title={t('error.forbidden')} /> : <OptionTable stored={stored} />
      }
    </Loaded>
  );
}

function OptionTable({ stored }: { stored: StoredOptions }) {
  const t = useT();
  const mayEdit = useCan()('/', 'Sys.Modify');
  // The open dialog is in the URL, so that the palette can link to an option.
  const [search, setSearch] = useSearchParams();
  const open = optionGroups.flatMap(({ keys }) => keys).find((key) => key === search.get('edit'));
  const setOpen = (edit: OptionKey | undefined) => setSearch(edit ? { edit } : {}, { replace: true });
  const isSingleNode = useIsSingleNode();
  const groups = optionGroups.filter(
    ({ title, keys }) =>
      !isSingleNode || title !== 'tab.cluster' || keys.some((key) => optionText(stored[key]) !== ''),
  );
  const row = (name: OptionKey) => {
    const option = t(options[name].label);
    const edit = () => setOpen(name);
    return (
      <ValueRow
        key={name}
        name={option}
        onOpen={mayEdit ? edit : undefined}
        actions={
          mayEdit ? (
            <RowButton text={t('action.edit')} label={t('dc.edit', { option })} onClick={edit} />
          ) : null
        }
      >
        <OptionValue name={name} text={optionText(stored[name])} />
      </ValueRow>
    );
  };
  return (
    <div className="ry-hardware">
      <ValueTable label={t('tab.options')} name={t('dc.option')} value={t('word.value')}>
        {groups.map(({ title, keys }) => (
          <Fragment key={title}>
            <ValueGroup title={t(title)} />
            {keys.map(row)}
          </Fragment>
        ))}
      </ValueTable>
      {open && mayEdit ? (
        <OptionDialog key={open} name={open} stored={stored} onClose={() => setOpen(undefined)} />
      ) : null}
    </div>
  );
}

function OptionValue({ name, text }: { name: OptionKey; text: string }) {
  const t = useT();
  const form = readOption(name, name === 'http_proxy' ? withoutPassword(text) : text);
  const describe = (field: OptionField, value: string) =>
    field.schema.type === 'boolean'
      ? t(value === '1' ? 'word.yes' : 'word.no')
      : [choiceText(field, value, t), field.unit].filter(Boolean).join(' ');
  const changed = changedFields(form, form.values);
  if (changed.length > 0)
    return changed.map(([field, value]) => (
      <div key={field.name} className="ry-notes">
        {form.fields.length > 1 ? <span className="ry-subtle">{t(field.label)}: </span> : null}
        {describe(field, value)}
      </div>
    ));
  const { unset } = options[name];
  const [first] = form.fields;
  const preset = unset ? t(unset) : first && presetOf(first) && describe(first, presetOf(first));
  return (
    <span className="ry-subtle">{preset ? t('form.default', { value: preset }) : t('word.notSet')}</span>
  );
}
