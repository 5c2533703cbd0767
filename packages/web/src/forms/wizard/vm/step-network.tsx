import { Button } from '@patternfly/react-core';
import { qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { useT } from '../../../i18n/index.ts';
import { BridgeField } from '../../bridge-field.tsx';
import { schemaProblem } from '../../core/rules.ts';
import { bindingsOf } from '../../core/use-fields.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../fields.tsx';
import { nicModels } from '../../nic-models.ts';
import { problemText } from '../wizard-state.ts';
import { defaultNic, type NicDraft } from './draft.ts';
import { useWizard } from './vm-model.ts';

export function NetworkStep() {
  const t = useT();
  const { draft, change } = useWizard();
  return (
    <>
      {draft.nics.length === 0 ? <Empty title={t('wizard.noNics')}>{t('wizard.noNicsBody')}</Empty> : null}
      {draft.nics.map((nic, index) => (
        <NicFields
          // biome-ignore lint/suspicious/noArrayIndexKey: network devices are identified by their index
          key={index}
          name={`net${index}`}
          nic={nic}
          onChange={(next, chosen) =>
            change({
              nics: draft.nics.map((existing, at) => (at === index ? next : existing)),
              bridgeChosen: draft.bridgeChosen || chosen,
            })
          }
          onRemove={() => change({ nics: draft.nics.filter((_, at) => at !== index) })}
        />
      ))}
      <div>
        <Button
          variant="secondary"
          onClick={() => change({ nics: [...draft.nics, { ...(draft.nics.at(-1) ?? defaultNic), mac: '' }] })}
        >
          {t('wizard.addNic')}
        </Button>
      </div>
    </>
  );
}

function NicFields(props: {
  name: string;
  nic: NicDraft;
  onChange: (nic: NicDraft, bridgeChosen: boolean) => void;
  onRemove: () => void;
}) {
  const t = useT();
  const { draft, problems } = useWizard();
  const { name, nic } = props;
  const set = (part: Partial<NicDraft>) => props.onChange({ ...nic, ...part }, 'bridge' in part);
  const bind = bindingsOf(nic, set);
  return (
    <fieldset className="ry-card">
      <legend className="ry-id">{name}</legend>
      <div className="ry-form-grid">
        <BridgeField
          {...bind('bridge', `${name}-bridge`)}
          node={draft.node}
          problem={problemText(problems, name)}
        />
        <SelectField {...bind('model', `${name}-model`)} label={t('hardware.model')} choices={nicModels} />
        <TextField
          {...bind('mac', `${name}-mac`)}
          check={(mac) => schemaProblem(qemuNetFields.properties.macaddr, mac)}
          label={t('column.mac')}
          placeholder={t('hardware.macAuto')}
          mono
        />
        {nic.bridge ? (
          <NumberField
            {...bind('tag', `${name}-tag`)}
            label={t('hardware.vlan')}
            placeholder={t('hardware.vlanNone')}
            min={1}
            max={4094}
          />
        ) : null}
      </div>
      <div className="ry-form-checks">
        {nic.bridge ? (
          <CheckField {...bind('firewall', `${name}-firewall`)} label={t('word.firewall')} />
        ) : null}
        <Button variant="link" isDanger size="sm" onClick={props.onRemove}>
          {t('wizard.removeNic', { name })}
        </Button>
      </div>
    </fieldset>
  );
}
