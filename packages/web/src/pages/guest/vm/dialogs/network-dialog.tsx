import { ExpandableSection } from '@patternfly/react-core';
import { type QemuNet, qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import { useEffect, useState } from 'react';
import { BridgeField, useBridgeOfGuest } from '../../../../forms/bridge-field.tsx';
import { schemaProblem } from '../../../../forms/core/rules.ts';
import { SelectField, TextField } from '../../../../forms/fields.tsx';
import { nicModels } from '../../../../forms/nic-models.ts';
import { type FieldValues, SchemaFields } from '../../../../forms/schema-field.tsx';
import { useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { freeKey, readNet } from '../../config/config-model.ts';
import { netString } from '../../config/device-change.ts';
import type { DeviceDialogProps } from './dialog-props.ts';
import { netFieldTexts } from './field-texts.ts';

export function NetworkDialog({ target, entries, row, onClose }: DeviceDialogProps) {
  const t = useT();
  const text = row ? (row.next[row.id] ?? row.now[row.id] ?? '') : '';
  const [net, setNet] = useState<QemuNet>(() => readNet(text) ?? { model: 'virtio' });
  const [touched, setTouched] = useState(row !== undefined);
  const first = useBridgeOfGuest(target);
  useEffect(() => {
    if (!touched && first) setNet((before) => ({ ...before, bridge: first }));
  }, [touched, first]);
  const set = (part: Partial<QemuNet>) => {
    setTouched(true);
    setNet({ ...net, ...part });
  };
  const key = row?.id ?? freeKey('net', new Set(entries.keys()));
  const next = netString(net);
  const fields = {
    fields: qemuNetFields,
    words: netFieldTexts,
    values: net as FieldValues,
    onChange: (values: FieldValues) => set(values as Partial<QemuNet>),
  };
  const models = nicModels.some((option) => option.value === net.model)
    ? nicModels
    : [...nicModels, { value: net.model, label: net.model }];
  return (
    <ConfigDialog
      title={row ? t('hardware.editNet', { key: row.id }) : t('hardware.addNet')}
      submit={row ? t('action.save') : t('access.add')}
      target={target}
      change={key && next !== text ? { [key]: next } : undefined}
      onClose={onClose}
    >
      <BridgeField
        id="bridge"
        node={target.node}
        value={net.bridge ?? ''}
        onChange={(bridge) =>
          set(bridge ? { bridge } : { bridge: undefined, tag: undefined, trunks: undefined })
        }
      />
      <div className="ry-form-grid">
        <SelectField
          id="model"
          label={t('hardware.model')}
          value={net.model}
          onChange={(model) => set({ model })}
          choices={models}
        />
        <TextField
          id="mac"
          name="macaddr"
          check={(mac) => schemaProblem(qemuNetFields.properties.macaddr, mac)}
          label={t('column.mac')}
          mono
          placeholder={t('hardware.macAuto')}
          value={net.macaddr ?? ''}
          onChange={(mac) => set({ macaddr: mac.trim() || undefined })}
        />
      </div>
      <SchemaFields
        {...fields}
        names={net.bridge ? ['tag', 'firewall', 'link_down'] : ['firewall', 'link_down']}
      />
      <ExpandableSection toggleText={t('word.advanced')}>
        <SchemaFields {...fields} names={['rate', 'mtu', 'queues', ...(net.bridge ? ['trunks'] : [])]} />
      </ExpandableSection>
    </ConfigDialog>
  );
}
