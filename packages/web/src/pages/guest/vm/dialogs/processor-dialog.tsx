import { formatPropertyString, parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { cpuFields } from '@ryokan/api/schema/qemu-options.ts';
import { Advanced } from '../../../../forms/core/advanced.tsx';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { CpuModelField } from '../../../../forms/cpu-model-field.tsx';
import { CheckField, NumberField, TextField } from '../../../../forms/fields.tsx';
import { useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { changeOf } from '../../config/device-change.ts';
import { cpuModel } from '../../config/device-text.tsx';
import type { DeviceDialogProps } from './dialog-props.ts';

/** Returns the `cpu` property string with the model replaced, keeping the flags and other options. */
function withModel(text: string | undefined, model: string): string {
  try {
    return formatPropertyString(cpuFields, { ...parsePropertyString(cpuFields, text ?? ''), cputype: model });
  } catch {
    return model;
  }
}

export function ProcessorDialog({ row, target, onClose }: DeviceDialogProps) {
  const t = useT();
  const before = row?.next ?? {};
  const [values, bind, set] = useFields({
    sockets: before.sockets ?? '1',
    cores: before.cores ?? '1',
    cpu: before.cpu ?? '',
    vcpus: before.vcpus ?? '',
    cpulimit: before.cpulimit ?? '',
    cpuunits: before.cpuunits ?? '',
    affinity: before.affinity ?? '',
    numa: before.numa ?? '',
  });
  const total = Number(values.sockets) * Number(values.cores);
  return (
    <ConfigDialog
      title={t('hardware.processors')}
      target={target}
      change={changeOf({ sockets: '1', cores: '1', ...before }, values)}
      onClose={onClose}
    >
      <div className="ry-form-grid">
        <NumberField {...bind('sockets')} required whole label={t('hardware.sockets')} min={1} />
        <NumberField {...bind('cores')} required whole label={t('hardware.cores')} min={1} />
      </div>
      <p role="status">{t('wizard.cpuTotal', { count: Number.isFinite(total) ? total : 0 })}</p>
      <CpuModelField
        node={target.node}
        value={cpuModel(values.cpu)}
        onChange={(model) => set({ cpu: withModel(values.cpu, model) })}
      />
      <Advanced title={t('word.advanced')}>
        <NumberField
          {...bind('vcpus')}
          label={t('hardware.vcpus')}
          min={1}
          placeholder={String(total || 1)}
        />
        <NumberField
          {...bind('cpulimit')}
          label={t('hardware.cpulimit')}
          help={t('hardware.cpulimitHelp')}
          min={0}
          step={0.5}
        />
        <NumberField
          {...bind('cpuunits')}
          label={t('hardware.cpuunits')}
          help={t('hardware.cpuunitsHelp')}
          min={1}
          placeholder="100"
        />
        <TextField
          {...bind('affinity')}
          label={t('hardware.affinity')}
          help={t('hardware.affinityHelp')}
          mono
          placeholder="0,4-7"
        />
        <CheckField
          id="numa"
          label={t('hardware.numa')}
          value={values.numa === '1'}
          onChange={(numa) => set({ numa: numa ? '1' : before.numa === undefined ? '' : '0' })}
        />
      </Advanced>
    </ConfigDialog>
  );
}
