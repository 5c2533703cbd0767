import { useT } from '../../../i18n/index.ts';
import { bindingsOf } from '../../core/use-fields.ts';
import { NumberField, TextField } from '../../fields.tsx';
import { MemoryField } from '../memory-field.tsx';
import { problemText } from '../wizard-state.ts';
import { useContainer } from './container-model.ts';

export function CpuStep() {
  const t = useT();
  const { draft, change, problems } = useContainer();
  const bind = bindingsOf(draft, change);
  return (
    <>
      <NumberField
        {...bind('cores')}
        label={t('container.cores')}
        help={t('newct.coresHelp')}
        placeholder={t('container.allCores')}
        min={1}
        problem={problemText(problems, 'cores')}
      />
      <NumberField
        {...bind('cpulimit')}
        label={t('hardware.cpulimit')}
        help={t('hardware.cpulimitHelp')}
        placeholder={t('hardware.noLimit')}
        min={0}
        step={0.5}
        problem={problemText(problems, 'cpulimit')}
      />
      <NumberField
        {...bind('cpuunits')}
        label={t('hardware.cpuunits')}
        help={t('hardware.cpuunitsHelp')}
        placeholder="100"
        min={0}
        problem={problemText(problems, 'cpuunits')}
      />
    </>
  );
}

export function MemoryStep() {
  const t = useT();
  const wizard = useContainer();
  const { draft, change, problems } = wizard;
  return (
    <>
      <MemoryField wizard={wizard} />
      <NumberField
        id="swap"
        label={t('container.swap')}
        help={t('newct.swapHelp')}
        unit="MiB"
        min={0}
        step={256}
        value={draft.swap}
        onChange={(swap) => change({ swap })}
        problem={problemText(problems, 'swap')}
      />
    </>
  );
}

export function DnsStep() {
  const t = useT();
  const { draft, change, problems } = useContainer();
  const bind = bindingsOf(draft, change);
  return (
    <>
      <p>{t('newct.dnsHelp')}</p>
      <TextField
        {...bind('searchdomain')}
        label={t('container.searchDomain')}
        placeholder={t('container.ofNode')}
        problem={problemText(problems, 'searchdomain')}
      />
      <TextField
        {...bind('nameserver')}
        label={t('word.dnsServers')}
        help={t('container.nameServersHelp')}
        placeholder={t('container.ofNode')}
        problem={problemText(problems, 'nameserver')}
      />
    </>
  );
}
