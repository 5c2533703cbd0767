import { guestAction } from '@ryokan/api/guest-actions.ts';
import { effectiveFeatures } from '@ryokan/api/methods/guests/creation-defaults.ts';
import { featureFields } from '@ryokan/api/schema/lxc-config.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { Fragment, lazy, type ReactNode, Suspense, useState } from 'react';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import {
  Change,
  RowButton,
  ValueGroup,
  ValueRow,
  ValueTable,
} from '../../../components/tables/value-table.tsx';
import { type PlainKey, type Translate, useT } from '../../../i18n/index.ts';
import { reasonText } from '../actions/guest-run.ts';
import { featureNames } from '../container/container-model.ts';
import { SwitchValue } from '../container/switch-value.tsx';
import type { GuestTabProps } from '../tab-props.ts';
import { bootOrder, type ConfigEntry, hasPending, valueAfterRestart } from './config-model.ts';
import { useMayEdit } from './config-privileges.ts';
import {
  localtimePreset,
  type OptionGroup,
  type OptionRow,
  optionRows,
  readHotplug,
  readStartup,
} from './option-list.ts';
import { dialogTarget, type Entries, revert, useEntries } from './use-entries.ts';

const OptionDialog = lazy(() => import('./option-dialog.tsx'));

const groupTitles: Readonly<Record<OptionGroup, PlainKey>> = {
  general: 'word.general',
  start: 'options.groupStart',
  console: 'word.console',
  guest: 'options.groupGuest',
  system: 'options.groupSystem',
};

/** Options tab of a VM. */
export default function Options(props: GuestTabProps) {
  const t = useT();
  return <OptionTable {...props} label={t('tab.options')} rows={optionRows} />;
}

interface OptionTableProps extends GuestTabProps {
  readonly label: string;
  readonly rows: readonly OptionRow[];
  /** Content to display above the table. */
  readonly note?: ReactNode;
}

/** Table of guest options with their pending changes and edit dialogs. */
export function OptionTable(props: OptionTableProps) {
  const answer = useEntries(props.guest);
  return <Loaded answer={answer}>{(entries) => <Table {...props} entries={entries} />}</Loaded>;
}

function Table({ guest, state, entries, label, rows, note }: OptionTableProps & { entries: Entries }) {
  const t = useT();
  const target = dialogTarget(guest, state, entries);
  const [open, setOpen] = useState<OptionRow>();
  const edit = guestAction('edit', state);
  const may = useMayEdit(guest);
  return (
    <div className="ry-hardware">
      {edit.reason ? (
        <p className="ry-toolbar ry-subtle">{reasonText(edit.reason.key, state.lock, t)}</p>
      ) : null}
      {note}
      <ValueTable label={label} name={t('options.option')} value={t('word.value')}>
        {rows.map((row, index) => {
          const entry = entries.get(row.key);
          const isEditable = !row.fixed && may.key(row.option.kind === 'switch' ? row.option.needs : row.key);
          const heading = row.group !== undefined && row.group !== rows[index - 1]?.group;
          const pending = entry !== undefined && hasPending(entry);
          const device = t(row.label);
          return (
            <Fragment key={row.key}>
              {heading ? <ValueGroup title={t(groupTitles[row.group])} /> : null}
              <ValueRow
                name={device}
                pending={pending}
                revert={
                  pending && isEditable
                    ? { device, onClick: () => void revert(target, [row.key]) }
                    : undefined
                }
                onOpen={isEditable && edit.allowed ? () => setOpen(row) : undefined}
                actions={
                  isEditable ? (
                    <RowButton
                      text={t('action.edit')}
                      label={t('hardware.editOf', { device })}
                      disabled={!edit.allowed}
                      onClick={() => setOpen(row)}
                    />
                  ) : null
                }
              >
                <OptionValue row={row} entry={entry} entries={entries} />
                {row.fixed && row.help ? <p className="ry-subtle">{t(row.help)}</p> : null}
              </ValueRow>
            </Fragment>
          );
        })}
      </ValueTable>
      <Suspense fallback={null}>
        {open ? (
          <OptionDialog row={open} entries={entries} target={target} onClose={() => setOpen(undefined)} />
        ) : null}
      </Suspense>
    </div>
  );
}

function OptionValue(props: { row: OptionRow; entry: ConfigEntry | undefined; entries: Entries }) {
  const t = useT();
  const { row, entry, entries } = props;
  if (row.option.kind === 'switch') return <SwitchValue name={row.key} entries={entries} />;
  const now = optionText(row, entry?.value, entries, t);
  if (!entry || !hasPending(entry)) return <>{now}</>;
  return (
    <Change
      before={now}
      after={optionText(row, valueAfterRestart(entry), entries, t)}
      beforeLabel={t('hardware.now')}
      afterLabel={t('hardware.next')}
      reasons={entry.reason === undefined ? [] : [entry.reason]}
    />
  );
}

/** Formats an option value for display. An unset option shows its default, labeled as such. */
function optionText(row: OptionRow, value: string | undefined, entries: Entries, t: Translate): string {
  const { option } = row;
  const other = (key: string) => valueAfterRestart(entries.get(key));
  const yesNo = (on: boolean) => (on ? t('word.yes') : t('word.no'));
  switch (option.kind) {
    case 'flag': {
      const preset = row.key === 'localtime' ? localtimePreset(other('ostype')) : option.preset;
      return value === undefined ? t('form.default', { value: yesNo(preset) }) : yesNo(value === '1');
    }
    case 'choice': {
      const found = option.choices.find((choice) => choice.value === (value ?? option.preset));
      const label = found?.words ? t(found.words) : (found?.label ?? value ?? '–');
      return value === undefined && option.preset !== undefined ? t('form.default', { value: label }) : label;
    }
    case 'boot': {
      const order = bootOrder(value);
      if (order) return order.join(', ') || t('options.bootNone');
      return value ?? t('options.bootDefault');
    }
    case 'startup': {
      const startup = readStartup(value);
      if (value === undefined) return t('options.startupAny');
      return t('options.startupText', {
        order: startup.order || '–',
        up: startup.up || '0',
        down: startup.down || '–',
      });
    }
    case 'check': {
      const check = value === 'none' ? t('serviceCheck.none') : (value ?? t('serviceCheck.default'));
      return [check, other('check-timing')].filter(Boolean).join(', ');
    }
    case 'hotplug': {
      const features = readHotplug(value).join(', ') || t('word.no');
      return value === undefined ? t('form.default', { value: features }) : features;
    }
    case 'number':
      return value ?? t('form.default', { value: option.preset });
    case 'features': {
      const text = effectiveFeatures({
        features: value,
        meta: other('meta'),
        unprivileged: other('unprivileged'),
      });
      return featureNames(readPropertyString(featureFields, text ?? '').value ?? {}).join(', ') || '–';
    }
    case 'variables':
      return value === undefined
        ? '–'
        : value
            .split('\0')
            .map((variable) => variable.replace(/[\r\n].*/s, '…'))
            .join(', ');
    case 'agent':
      if (value === undefined) return t('form.default', { value: t('word.no') });
      return /^(enabled=)?(1|on|yes|true)\b/.test(value)
        ? `${t('word.yes')} ${value.split(',').slice(1).join(', ')}`.trim()
        : t('word.no');
    default:
      return value ?? (option.kind === 'text' && option.empty ? t(option.empty) : '–');
  }
}
