import { capabilitiesCpu } from '@ryokan/api/methods/node/node-capabilities.ts';
import { useCall } from '../api/query.ts';
import { useT } from '../i18n/index.ts';
import { SelectField } from './fields.tsx';

/** CPU models that suit most guests. They are listed first, followed by the rest in alphabetical order. */
const preferred = ['x86-64-v2-AES', 'x86-64-v3', 'x86-64-v4', 'x86-64-v2', 'host', 'max', 'kvm64', 'qemu64'];

export function CpuModelField(props: {
  node: string;
  value: string;
  onChange: (model: string) => void;
  problem?: string | undefined;
}) {
  const t = useT();
  const { data } = useCall(
    capabilitiesCpu,
    { node: props.node },
    { enabled: props.node !== '', staleTime: 600_000 },
  );
  const names = new Set([...(data ?? []).map((model) => model.name), props.value]);
  const ordered = [
    ...preferred.filter((name) => names.has(name)),
    ...[...names].filter((name) => !preferred.includes(name)).sort(),
  ];
  return (
    <SelectField
      id="cpu-model"
      label={t('hardware.cpuModel')}
      help={t('hardware.cpuModelHelp')}
      value={props.value}
      onChange={props.onChange}
      problem={props.problem}
      choices={ordered}
    />
  );
}
