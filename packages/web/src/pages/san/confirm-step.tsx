/** Last step of the SAN wizard. A LUN that is not empty is erased only if the user types its WWID. */

import type { ParamsOf } from '@ryokan/api/method.ts';
import { clusterSanStatus, type SanLun, type sanProbe, sanSetup } from '@ryokan/api/methods/storage/san.ts';
import { storageList } from '@ryokan/api/methods/storage/storage.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { waitForTaskSuccess } from '../../api/run.ts';
import { Facts } from '../../components/facts.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { useRootChecks } from '../../components/root-button.tsx';
import type { Check } from '../../forms/core/checks.tsx';
import { useEditForm } from '../../forms/core/edit-form.ts';
import { rulesOf } from '../../forms/core/rules.ts';
import { useShownState } from '../../forms/core/shown-state.ts';
import type { StepProps } from '../../forms/core/step-dialog.tsx';
import { CheckField, TextField } from '../../forms/fields.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import { contentOf, holdsVmfs } from './lun.ts';

export function useConfirmStep(
  lun: SanLun | undefined,
  connection: ParamsOf<typeof sanProbe> & { nodes?: string },
): { page: StepProps; reset: () => void } {
  const t = useT();
  const format = useFormat();
  const form = useEditForm(sanSetup, undefined);
  const { storage = '' } = form.values;
  const isTaken = useCall(storageList, {}).data?.some((entry) => entry.storage === storage) ?? false;
  const wwid = lun?.wwid ?? '';
  const vgname = lun?.usage === 'lvm' ? lun.vgname : undefined;
  const [keeps, setKeeps] = useShownState(vgname !== undefined, true, false);
  const erases = lun?.usage !== 'unused' && !keeps;
  const [typed, setTyped] = useShownState(erases, '');
  const [task, setTask] = useState<string>();
  const data = form.valuesWith({ erase: typed, vgname: keeps && vgname ? vgname : '' });
  const submit = async (send: () => Promise<unknown>) => {
    const upid = String(await send());
    setTask(upid);
    const outcome = await waitForTaskSuccess(upid).finally(() => invalidate(storageList, clusterSanStatus));
    return outcome === 'ok' ? upid : undefined;
  };
  const pathChecks: Check[] =
    lun?.['paths-active'] === 1 ? [{ state: 'warning', text: t('san.onePath') }] : [];
  const page: StepProps = {
    submit: t(erases ? 'san.erase' : 'access.add'),
    danger: erases,
    ready: storage !== '' && !isTaken && (!erases || typed.trim() === wwid),
    rules: rulesOf(sanSetup),
    checks: [...useRootChecks(erases), ...pathChecks],
    task,
    request: requestOf(sanSetup, { ...data, ...connection, storage, wwid }),
    onSubmit: submit,
    children: (
      <>
        <Facts
          rows={[
            [
              'WWID',
              <span key="wwid" className="ry-san-text">
                {wwid}
              </span>,
            ],
            [t('column.size'), lun && format.bytes(lun.size)],
            [t('storage.content'), lun && contentOf(lun, t)],
            [t('word.nodes'), connection.nodes?.replaceAll(',', ', ') ?? t('storageOption.allNodes')],
          ]}
        />
        <TextField
          id="san-storage"
          label={t('san.storage')}
          help={t('storage.nameHelp')}
          problem={isTaken && !task ? t('storageWizard.taken', { name: storage }) : undefined}
          required
          mono
          {...form.text('storage')}
        />
        <CheckField
          id="san-snapshots"
          label={t('san.snapshots')}
          {...form.flag('snapshot-as-volume-chain')}
        />
        {vgname === undefined ? null : (
          <CheckField
            id="san-keep"
            label={t('san.keep', { name: vgname })}
            help={t('san.keepHelp')}
            value={keeps}
            onChange={setKeeps}
          />
        )}
        {erases ? (
          <>
            <Alert
              isInline
              variant="danger"
              title={t(lun && holdsVmfs(lun) ? 'san.eraseVmfs' : 'san.eraseData')}
            />
            <TextField
              id="san-erase"
              label={t('san.typeWwid')}
              check={(text) => (text === wwid ? undefined : t('san.wrongWwid'))}
              required
              mono
              value={typed}
              onChange={setTyped}
            />
          </>
        ) : null}
      </>
    ),
  };
  const reset = () => {
    setTyped('');
    setKeeps(true);
  };
  return { page, reset };
}
