import { Button, Checkbox } from '@patternfly/react-core';
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { agentFields, storedAgentFields } from '@ryokan/api/schema/qemu-options.ts';
import { useState } from 'react';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { type FieldValues, SchemaFields } from '../../../forms/schema-field.tsx';
import { useT } from '../../../i18n/index.ts';
import FeaturesForm from '../container/features-form.tsx';
import SwitchForm from '../container/switch-form.tsx';
import VariablesForm from '../container/variables-form.tsx';
import { agentFieldTexts } from '../vm/dialogs/field-texts.ts';
import { bootList } from '../vm/hardware-model.ts';
import CheckForm from './check-form.tsx';
import { bootOrder, valueAfterRestart } from './config-model.ts';
import { changeOf } from './device-change.ts';
import { Dialog, type FormProps, type OptionProps } from './option-form.tsx';
import { hotplugFeatures, localtimePreset, readHotplug, readStartup, writeStartup } from './option-list.ts';

/** Dialog for editing one option. The form depends on the kind of option. */
export default function OptionDialog(props: OptionProps) {
  const { row, entries } = props;
  const value = valueAfterRestart(entries.get(row.key));
  switch (row.option.kind) {
    case 'flag': {
      const ostype = valueAfterRestart(entries.get('ostype'));
      const preset = row.key === 'localtime' ? localtimePreset(ostype) : row.option.preset;
      return <FlagForm {...props} value={value} preset={preset} />;
    }
    case 'features':
      return <FeaturesForm {...props} value={value} />;
    case 'switch':
      return <SwitchForm {...props} />;
    case 'variables':
      return <VariablesForm {...props} value={value} />;
    case 'boot':
      return <BootForm {...props} value={value} />;
    case 'startup':
      return <StartupForm {...props} value={value} />;
    case 'check':
      return <CheckForm {...props} value={value} />;
    case 'hotplug':
      return <HotplugForm {...props} value={value} />;
    case 'agent':
      return <AgentForm {...props} value={value} />;
    default:
      return <ValueForm {...props} value={value} />;
  }
}

function FlagForm(props: FormProps & { preset: boolean }) {
  const t = useT();
  const before = props.value === undefined ? props.preset : props.value === '1';
  const [{ on }, bind] = useFields({ on: before });
  return (
    <Dialog {...props} change={on === before ? undefined : { [props.row.key]: on ? '1' : '0' }}>
      <CheckField
        {...bind('on', 'flag')}
        name={props.row.key}
        label={t(props.row.label)}
        {...(props.row.help ? { help: t(props.row.help) } : {})}
      />
    </Dialog>
  );
}

/** Edits an option that is a single text, number or choice. */
function ValueForm(props: FormProps) {
  const t = useT();
  const { key, option, label, help } = props.row;
  const before = props.value ?? (option.kind === 'choice' ? (option.preset ?? '') : undefined);
  const [{ text }, bind] = useFields({ text: before ?? '' });
  const field = { ...bind('text', option.kind), name: key, label: t(label), help: help && t(help) };
  return (
    <Dialog {...props} change={changeOf({ [key]: before }, { [key]: text })}>
      {option.kind === 'choice' ? (
        <SelectField
          {...field}
          empty={before === '' ? '–' : undefined}
          choices={option.choices.map(({ value, label = value, words }) => ({
            value,
            label: words ? t(words) : label,
          }))}
        />
      ) : option.kind === 'number' ? (
        <NumberField {...field} min={option.min} max={option.max} placeholder={option.preset} />
      ) : (
        <TextField {...field} mono={option.kind === 'text' && option.mono} />
      )}
    </Dialog>
  );
}

function StartupForm(props: FormProps) {
  const t = useT();
  const [startup, bind] = useFields(readStartup(props.value));
  return (
    <Dialog {...props} change={changeOf({ startup: props.value }, { startup: writeStartup(startup) })}>
      <NumberField
        {...bind('order')}
        label={t('options.startupOrder')}
        help={t('options.startupOrderHelp')}
        min={0}
        placeholder={t('options.startupAny')}
      />
      <NumberField {...bind('up')} label={t('options.startupUp')} unit="s" min={0} />
      <NumberField {...bind('down')} label={t('options.startupDown')} unit="s" min={0} placeholder="180" />
    </Dialog>
  );
}

function HotplugForm(props: FormProps) {
  const t = useT();
  const before = readHotplug(props.value);
  const [chosen, setChosen] = useState<readonly string[]>(before);
  const text = hotplugFeatures.filter((feature) => chosen.includes(feature)).join(',') || '0';
  const same = hotplugFeatures.every((feature) => chosen.includes(feature) === before.includes(feature));
  return (
    <Dialog {...props} change={same ? undefined : { hotplug: text }}>
      <p className="ry-subtle">{t('options.hotplugHelp')}</p>
      {hotplugFeatures.map((feature) => (
        <Checkbox
          key={feature}
          id={`hotplug-${feature}`}
          label={feature}
          isChecked={chosen.includes(feature)}
          onChange={(_, on) =>
            setChosen(on ? [...chosen, feature] : chosen.filter((other) => other !== feature))
          }
        />
      ))}
    </Dialog>
  );
}

function AgentForm(props: FormProps) {
  const before = props.value ?? '';
  const [values, setValues] = useState<FieldValues>(
    (readPropertyString(storedAgentFields, before || '0').value ?? { enabled: false }) as FieldValues,
  );
  const agent = formatPropertyString(agentFields, { ...values, enabled: values.enabled === true });
  return (
    <Dialog {...props} change={changeOf({ agent: before || '0' }, { agent })}>
      <SchemaFields
        fields={agentFields}
        words={agentFieldTexts}
        names={
          values.enabled
            ? ['enabled', 'freeze-fs', 'fstrim_cloned_disks', 'sync-time-on-resume', 'type']
            : ['enabled']
        }
        values={values}
        onChange={setValues}
      />
    </Dialog>
  );
}

/** Form for the boot order. Devices can be reordered by dragging or with the arrow buttons. */
function BootForm(props: FormProps) {
  const t = useT();
  const [list, setList] = useState(() => bootList(bootOrder(props.value), props.entries.keys()));
  const [dragged, setDragged] = useState<number>();
  const order = list.filter((device) => device.on).map((device) => device.key);
  const before = bootOrder(props.value);
  const move = (from: number, to: number) => {
    if (to < 0 || to >= list.length || from === to) return;
    const next = [...list];
    const [item] = next.splice(from, 1);
    if (item) next.splice(to, 0, item);
    setList(next);
  };
  const same = before !== undefined && before.join(';') === order.join(';');
  return (
    <Dialog {...props} change={same ? undefined : { boot: `order=${order.join(';')}` }}>
      <p className="ry-subtle">{t('options.bootHelp')}</p>
      <ol className="ry-boot-list">
        {list.map((item, index) => (
          <li
            key={item.key}
            draggable
            className={dragged === index ? 'ry-dragged' : undefined}
            onDragStart={() => setDragged(index)}
            onDragEnd={() => setDragged(undefined)}
            onDragOver={(event) => {
              event.preventDefault();
              if (dragged !== undefined && dragged !== index) {
                move(dragged, index);
                setDragged(index);
              }
            }}
          >
            <Checkbox
              id={`boot-${item.key}`}
              label={item.key}
              isChecked={item.on}
              onChange={(_, on) =>
                setList(list.map((device, at) => (at === index ? { ...device, on } : device)))
              }
            />
            <span className="ry-boot-buttons">
              <Button
                variant="plain"
                size="sm"
                aria-label={t('options.moveUp', { key: item.key })}
                isDisabled={index === 0}
                onClick={() => move(index, index - 1)}
              >
                ↑
              </Button>
              <Button
                variant="plain"
                size="sm"
                aria-label={t('options.moveDown', { key: item.key })}
                isDisabled={index === list.length - 1}
                onClick={() => move(index, index + 1)}
              >
                ↓
              </Button>
            </span>
          </li>
        ))}
      </ol>
    </Dialog>
  );
}
