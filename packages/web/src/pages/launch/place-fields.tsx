import type { ResultOf } from '@ryokan/api/method.ts';
import type { launchOptions, OfferedImage } from '@ryokan/api/methods/guests/launch.ts';
import { useSearchParams } from 'react-router';
import { useChoice, useShownState } from '../../forms/core/shown-state.ts';
import { CheckField, SelectField } from '../../forms/fields.tsx';
import type { Check } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { isStackImage } from './stack-fields.tsx';

export type LaunchOptions = ResultOf<typeof launchOptions>;

/** No bridge can have this name. */
const newNat = '+nat';

/** The pool, storage and network of a launch, and what the user lacks for them. */
export function usePlaceFields(options: LaunchOptions, image: OfferedImage | undefined) {
  const t = useT();
  const isTemplate = image?.kind === 'template';
  const mayChange = options['may-change-network'] === 1;
  const nat = options['nat-bridge'];
  const storages = options.storages[image?.type ?? 'qemu'];
  const others = options['private-bridges'] ?? [];
  const usual = [
    ...options.bridges.filter((name) => !others.includes(name)),
    ...(mayChange && !nat ? [newNat] : []),
  ];
  // A private network is never preselected. With the empty name, the node chooses the user's own or asks for one.
  const bridges = isTemplate ? [] : [...(usual.length === 0 && others.length > 0 ? [''] : usual), ...others];
  const [pool, setPool] = useChoice(options.pools, useSearchParams()[0].get('pool') ?? undefined);
  const [storage, setStorage] = useChoice(['', ...storages]);
  const [bridge, setBridge] = useChoice(bridges);
  const forwardable = options['forward-bridges'] ?? (nat ? [nat] : []);
  const canForwardPorts =
    (options['forward-pools']?.includes(pool) ?? mayChange) &&
    (bridge ? bridge === newNat || forwardable.includes(bridge) : forwardable.length > 0);
  const canForward = canForwardPorts && image?.ssh !== 0 && !isStackImage(image);
  const [forwards, setForwards] = useShownState(canForward, true, false);
  const checks: Check[] = [];
  if (options.pools.length === 0) checks.push({ state: 'error', text: t('launch.noPool') });
  if (storages.length === 0) checks.push({ state: 'error', text: t('launch.noStorage') });
  if (!isTemplate && bridges.length === 0) checks.push({ state: 'error', text: t('launch.noBridge') });
  if (bridge === newNat) checks.push({ state: 'info', text: t('launch.createsNat') });
  return {
    params: {
      ...(pool ? { pool } : {}),
      ...(storage ? { storage } : {}),
      ...(bridge === newNat ? { nat: true } : {}),
      ...(bridge && bridge !== newNat ? { bridge } : {}),
      'forward-ssh': forwards,
    },
    checks,
    canForwardPorts,
    forwardField: canForward ? (
      <CheckField
        id="forward-ssh"
        label={t('launch.forward')}
        help={t('launch.forwardHelp')}
        value={forwards}
        onChange={setForwards}
      />
    ) : null,
    fields: (
      <>
        {options.pools.some(Boolean) ? (
          <SelectField
            id="pool"
            label={t('word.pool')}
            value={pool}
            onChange={setPool}
            choices={options.pools.map((value) => ({ value, label: value || t('wizard.noPool') }))}
          />
        ) : null}
        {storages.length > 1 ? (
          <SelectField
            id="storage"
            label={t('column.storage')}
            value={storage}
            onChange={setStorage}
            choices={['', ...storages].map((value) => ({ value, label: value || t('form.automatic') }))}
          />
        ) : null}
        {bridges.length > 1 ? (
          <SelectField
            id="bridge"
            label={t('word.bridge')}
            value={bridge}
            onChange={setBridge}
            choices={bridges.map((value) => ({
              value,
              label: value === newNat ? t('launch.newNat') : value || t('form.automatic'),
            }))}
          />
        ) : null}
      </>
    ),
  };
}
