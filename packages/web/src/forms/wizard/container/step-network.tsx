import { Button, ExpandableSection } from '@patternfly/react-core';
import { Empty } from '../../../components/feedback/empty.tsx';
import { type PlainKey, useT } from '../../../i18n/index.ts';
import { BridgeField } from '../../bridge-field.tsx';
import { useAddressWarning } from '../../core/address-warning.ts';
import { bindingsOf } from '../../core/use-fields.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../fields.tsx';
import { problemText } from '../wizard-state.ts';
import { useContainer } from './container-model.ts';
import { type NetDeviceDraft, nextNetDevice } from './draft.ts';

export function NetworkStep() {
  const t = useT();
  const { draft, change } = useContainer();
  const set = (index: number, part: Partial<NetDeviceDraft>) =>
    change({
      nics: draft.nics.map((existing, at) => (at === index ? { ...existing, ...part } : existing)),
      bridgeChosen: draft.bridgeChosen || 'bridge' in part,
    });
  return (
    <>
      {draft.nics.length === 0 ? <Empty title={t('wizard.noNics')}>{t('wizard.noNicsBody')}</Empty> : null}
      {draft.nics.map((nic, index) => (
        <NetDeviceFields
          // biome-ignore lint/suspicious/noArrayIndexKey: network devices are identified by their index
          key={index}
          id={`net${index}`}
          nic={nic}
          onChange={(part) => set(index, part)}
          onRemove={() => change({ nics: draft.nics.filter((_, at) => at !== index) })}
        />
      ))}
      <div>
        <Button
          variant="secondary"
          onClick={() => change({ nics: [...draft.nics, nextNetDevice(draft.nics)] })}
        >
          {t('wizard.addNic')}
        </Button>
      </div>
    </>
  );
}

interface NetDeviceProps {
  readonly id: string;
  readonly nic: NetDeviceDraft;
  readonly onChange: (part: Partial<NetDeviceDraft>) => void;
}

function NetDeviceFields(props: NetDeviceProps & { onRemove: () => void }) {
  const t = useT();
  const { draft, problems } = useContainer();
  const { id, nic, onChange } = props;
  const bind = bindingsOf(nic, onChange);
  return (
    <fieldset className="ry-card">
      <legend className="ry-id">{id}</legend>
      <div className="ry-form-grid">
        <TextField
          {...bind('name', `${id}-name`)}
          label={t('column.name')}
          required
          mono
          problem={problemText(problems, `${id}.name`)}
        />
        <BridgeField
          {...bind('bridge', `${id}-bridge`)}
          node={draft.node}
          bridgesOnly
          problem={problemText(problems, `${id}.bridge`) ?? problemText(problems, id)}
        />
      </div>
      <AddressFields id={id} nic={nic} onChange={onChange} />
      <ExpandableSection toggleText={t('word.advanced')}>
        <NetDeviceOptions id={id} nic={nic} onChange={onChange} />
      </ExpandableSection>
      <div className="ry-form-checks">
        <CheckField {...bind('firewall', `${id}-firewall`)} label={t('word.firewall')} />
        <Button variant="link" isDanger size="sm" onClick={props.onRemove}>
          {t('wizard.removeNic', { name: id })}
        </Button>
      </div>
    </fieldset>
  );
}

/** Fields for the IPv4 and IPv6 modes and any static addresses. */
function AddressFields({ id, nic, onChange }: NetDeviceProps) {
  const t = useT();
  const bind = bindingsOf(nic, onChange);
  return (
    <>
      <div className="ry-form-grid">
        <SelectField
          {...bind('ipMode', `${id}-ip-mode`)}
          label="IPv4"
          choices={{ dhcp: 'DHCP', static: t('container.static'), none: t('container.noAddress') }}
        />
        <SelectField
          {...bind('ip6Mode', `${id}-ip6-mode`)}
          label="IPv6"
          choices={{
            none: t('container.noAddress'),
            auto: t('container.slaac'),
            dhcp: 'DHCPv6',
            static: t('container.static'),
          }}
        />
      </div>
      {nic.ipMode === 'static' ? <StaticFields id={id} nic={nic} onChange={onChange} fields={ipv4} /> : null}
      {nic.ip6Mode === 'static' ? <StaticFields id={id} nic={nic} onChange={onChange} fields={ipv6} /> : null}
    </>
  );
}

interface StaticField {
  readonly key: 'ip' | 'gw' | 'ip6' | 'gw6';
  readonly label: PlainKey;
  readonly placeholder: string;
  readonly required?: true;
}

const ipv4: readonly StaticField[] = [
  { key: 'ip', label: 'newct.ipv4Cidr', placeholder: '192.168.1.10/24', required: true },
  { key: 'gw', label: 'newct.gateway4', placeholder: '192.168.1.1' },
];
const ipv6: readonly StaticField[] = [
  { key: 'ip6', label: 'newct.ipv6Cidr', placeholder: '2001:db8::10/64', required: true },
  { key: 'gw6', label: 'newct.gateway6', placeholder: '2001:db8::1' },
];

function StaticFields({ id, nic, onChange, fields }: NetDeviceProps & { fields: readonly StaticField[] }) {
  const t = useT();
  const { draft, problems } = useContainer();
  const warning = useAddressWarning({ ...nic, node: draft.node }, fields === ipv4 ? nic.ip : nic.ip6);
  return (
    <div className="ry-form-grid">
      {fields.map(({ key, label, placeholder, required = false }) => (
        <TextField
          key={key}
          id={`${id}-${key}`}
          label={t(label)}
          placeholder={placeholder}
          required={required}
          mono
          warning={required ? warning : undefined}
          value={nic[key]}
          onChange={(value) => onChange({ [key]: value })}
          problem={problemText(problems, `${id}.${key}`)}
        />
      ))}
    </div>
  );
}

function NetDeviceOptions({ id, nic, onChange }: NetDeviceProps) {
  const t = useT();
  const { problems } = useContainer();
  const bind = bindingsOf(nic, onChange);
  return (
    <div className="ry-form-grid">
      <TextField
        {...bind('hwaddr', `${id}-mac`)}
        label={t('column.mac')}
        placeholder={t('hardware.macAuto')}
        mono
        problem={problemText(problems, `${id}.hwaddr`)}
      />
      <NumberField
        {...bind('tag', `${id}-tag`)}
        label={t('hardware.vlan')}
        placeholder={t('hardware.vlanNone')}
        min={1}
        max={4094}
        problem={problemText(problems, `${id}.tag`)}
      />
      <NumberField
        {...bind('rate', `${id}-rate`)}
        label={t('hardware.rate')}
        unit="MB/s"
        placeholder={t('hardware.noLimit')}
        min={0}
        problem={problemText(problems, `${id}.rate`)}
      />
      <NumberField
        {...bind('mtu', `${id}-mtu`)}
        label={t('net.mtu')}
        placeholder={t('container.mtuOfBridge')}
        min={576}
        max={65535}
        problem={problemText(problems, `${id}.mtu`)}
      />
    </div>
  );
}
