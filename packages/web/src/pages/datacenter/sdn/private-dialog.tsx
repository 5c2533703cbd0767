import { textOf } from '@ryokan/api/errors.ts';
import { sdnApply, sdnPending } from '@ryokan/api/methods/sdn/apply.ts';
import { sdnPrivateCreate, sdnPrivateProposal } from '@ryokan/api/methods/sdn/overview.ts';
import { useIsSingleNode } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf, sendRequests } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, TextField } from '../../../forms/fields.tsx';
import { type Check, FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { polled, refreshSdn } from './refresh.ts';

/** Creates a private network, and applies it unless that would also apply other changes. */
export function PrivateNetworkDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const isSingleNode = useIsSingleNode();
  const [{ snat }, bind] = useFields({ snat: true });
  const { data: proposal, error, isPending } = useCall(sdnPrivateProposal, { snat }, polled);
  const pending = useCall(sdnPending, {}).data;
  const form = useEditForm(sdnPrivateCreate, undefined, { subnet: proposal?.subnet ?? '' });
  const vnet = form.text('vnet').value.trim();
  const checks: Check[] = [];
  if (error) checks.push({ state: 'warning', text: localized(textOf(error)) });
  if (pending?.changes.length) checks.push({ state: 'warning', text: t('sdn.othersPending') });
  if (proposal) {
    const { type, tag, mtu } = proposal;
    checks.push(
      {
        state: 'info',
        text:
          tag && !isSingleNode
            ? t('sdn.spansNodes', { type: type.toUpperCase(), tag, mtu })
            : t('sdn.oneNode'),
      },
      { state: 'info', text: t('sdn.withDhcp') },
    );
  }
  const request = requestOf(sdnPrivateCreate, { ...form.values, vnet, snat });
  const apply = requestOf(sdnApply, {});
  const create = async () => {
    const { changes } = await api.call(sdnPending, {});
    await sendRequests(request);
    // The network exists now, so a failure must not leave the form open for a second attempt.
    if (changes.length === 0) await run(t('sdn.applyFailed'), () => sendRequests(apply));
    void refreshSdn();
  };
  return (
    <FormDialog
      title={t('sdn.createPrivate')}
      submit={t('word.create')}
      rules={rulesOf(sdnPrivateCreate)}
      ready={vnet !== ''}
      checks={checks}
      checking={isPending}
      request={[request, pending?.changes.length === 0 && apply]}
      onSubmit={create}
      onClose={onClose}
    >
      <TextField
        id="vnet"
        label={t('column.name')}
        help={t('sdn.nameHelp')}
        required
        mono
        {...form.text('vnet')}
      />
      <CheckField {...bind('snat')} label={t('sdn.outside')} />
      <TextField id="subnet" label={t('sdn.subnet')} mono {...form.text('subnet')} />
    </FormDialog>
  );
}
