import { ApiError } from '@ryokan/api/client.ts';
import { nodeRecoverGuests } from '@ryokan/api/methods/node/nodes.ts';
import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';

/**
 * Moves the guests of a powered-off node to another node. The user must confirm that the node is off, because
 * the cluster cannot verify it.
 */
export function RecoverGuestsDialog(props: {
  node: string;
  /** Names of the online nodes. */
  targets: readonly string[];
  onClose: () => void;
}) {
  const { node, targets, onClose } = props;
  const t = useT();
  const [{ target, isOff, start, isAddressReused }, bind] = useFields({
    target: targets[0] ?? '',
    isOff: false,
    start: true,
    isAddressReused: false,
  });
  const [addressResponds, setAddressResponds] = useState(false);
  const reused = isAddressReused ? { 'address-reused': true } : {};
  return (
    <ConfirmDialog
      title={t('cluster.recoverTitle', { node })}
      confirm={t('cluster.recover')}
      disabled={!isOff || target === ''}
      onClose={onClose}
      request={requestOf(nodeRecoverGuests, {
        node: target,
        source: node,
        'powered-off': isOff,
        start,
        ...reused,
      })}
      run={async (send) => {
        try {
          return await send();
        } catch (error) {
          // The option overrides a safety check, so it is offered only after that check has refused.
          if (error instanceof ApiError && error.text?.id === 'cluster.recoverHostUp')
            setAddressResponds(true);
          throw error;
        }
      }}
    >
      <Alert isInline variant="warning" title={t('cluster.recoverWarning', { node })}>
        {t('cluster.recoverAbout')}
      </Alert>
      <SelectField
        {...bind('target', 'recover-target')}
        label={t('cluster.recoverTarget')}
        choices={targets}
      />
      <CheckField {...bind('start', 'recover-start')} label={t('cluster.recoverStart')} />
      <CheckField {...bind('isOff', 'recover-off')} label={t('cluster.recoverConfirm', { node })} />
      {addressResponds ? (
        <CheckField
          {...bind('isAddressReused', 'recover-address-reused')}
          label={t('cluster.recoverAddressReused', { node })}
        />
      ) : null}
    </ConfirmDialog>
  );
}
