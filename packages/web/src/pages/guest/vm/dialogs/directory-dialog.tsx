import { dirMappings } from '@ryokan/api/methods/cluster/cluster-mapping.ts';
import { dirMapFields } from '@ryokan/api/schema/mapping.ts';
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import { virtiofsFields } from '@ryokan/api/schema/qemu-options.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useCall } from '../../../../api/query.ts';
import { useUnseen } from '../../../../api/visibility.ts';
import { type FieldValues, SchemaFields } from '../../../../forms/schema-field.tsx';
import { useT } from '../../../../i18n/index.ts';
import { localized } from '../../../../i18n/messages.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { freeKey } from '../../config/config-model.ts';
import { changeOf } from '../../config/device-change.ts';
import type { DeviceDialogProps } from './dialog-props.ts';
import { directoryFieldTexts } from './field-texts.ts';
import { HostChoice } from './host-choice.tsx';
import { readFields } from './property-dialog.tsx';
import { TextDialog } from './text-dialog.tsx';

/**
 * Returns the path of a directory mapping on a node, or undefined if the mapping has no entry for that node.
 */
function pathOn(node: string, map: readonly string[]): string | undefined {
  const entry = map
    .map((text) => readFields(dirMapFields, text))
    .find((candidate) => candidate?.node === node);
  return entry === undefined ? undefined : String(entry.path);
}

/** Dialog for sharing a host directory with the guest through virtiofs. */
export function DirectoryDialog(props: DeviceDialogProps) {
  const t = useT();
  const unseenMappings = useUnseen('mappings');
  const { row, entries } = props;
  const { node } = props.target;
  const key = row?.id ?? freeKey('virtiofs', new Set(entries.keys()));
  const text = row ? (row.next[row.id] ?? '') : '';
  const before = row && readFields(virtiofsFields, text);
  const [values, setValues] = useState<FieldValues>(before ?? {});
  const mappings = useCall(dirMappings.list, { 'check-node': node });
  if (row && !before) return <TextDialog {...props} row={row} />;
  const dirid = String(values.dirid ?? '');
  const problems = mappings.data?.find((mapping) => mapping.id === dirid)?.checks ?? [];
  return (
    <ConfigDialog
      title={t('hardware.directory')}
      submit={row ? t('action.save') : t('access.add')}
      target={props.target}
      change={
        key && dirid
          ? changeOf({ [key]: text }, { [key]: formatPropertyString(virtiofsFields, { ...values, dirid }) })
          : undefined
      }
      onClose={props.onClose}
    >
      {key ? null : <p>{t('hardware.busFull')}</p>}
      <HostChoice
        id="directory-mapping"
        label={t('host.mapping')}
        none={unseenMappings?.text ?? t('directory.noMapping')}
        answer={mappings}
        choice={(mapping) => {
          const path = pathOn(node, mapping.map) ?? t('directory.notHere', { node });
          return {
            value: mapping.id,
            label: [mapping.id, path, mapping.description].filter(Boolean).join(' – '),
          };
        }}
        value={dirid}
        onChange={(next) => setValues({ ...values, dirid: next })}
      />
      {problems.map((problem) => (
        <p key={problem.message} className="ry-pending-note">
          {localized(textIn(problem, 'message') ?? '')}
        </p>
      ))}
      <p className="ry-subtle">{t('directory.mountHelp', { tag: dirid || 'TAG' })}</p>
      <SchemaFields
        fields={virtiofsFields}
        words={directoryFieldTexts}
        names={Object.keys(directoryFieldTexts)}
        values={values}
        onChange={setValues}
      />
    </ConfigDialog>
  );
}
