import { ApiError } from '@ryokan/api/client.ts';
import { nodeRecoverGuests } from '@ryokan/api/methods/node/nodes.ts';
import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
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
  const [target, setTarget] = useState(targets[0] ?? '');
  const [isOff, setOff] = useState(false);
  const [start, setStart] = useState(true);
  const [addressResponds, setAddressResponds] = useState(false);
  const [isAddressReused, setAddressReused] = useState(false);
  // Older nodes do not know the parameter.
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
        id="recover-target"
        label={t('cluster.recoverTarget')}
        value={target}
        onChange={setTarget}
        choices={targets.map((value) => ({ value, label: value }))}
      />
      <CheckField id="recover-start" label={t('cluster.recoverStart')} value={start} onChange={setStart} />
      <CheckField
        id="recover-off"
        label={t('cluster.recoverConfirm', { node })}
        value={isOff}
        onChange={setOff}
      />
      {addressResponds ? (
        <CheckField
          id="recover-address-reused"
          label={t('cluster.recoverAddressReused', { node })}
          value={isAddressReused}
          onChange={setAddressReused}
        />
      ) : null}
    </ConfirmDialog>
  );
}
