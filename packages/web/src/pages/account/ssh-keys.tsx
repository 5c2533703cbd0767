import { Button } from '@patternfly/react-core';
import { sshKeyAdd, sshKeyList, sshKeyRemove } from '@ryokan/api/methods/access/ssh-keys.ts';
import { readSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import { useState } from 'react';
import { useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { Panel } from '../../components/facts.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { RowButton, ValueRow, ValueTable } from '../../components/tables/value-table.tsx';
import { useFields } from '../../forms/core/use-fields.ts';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { ownAccount, SshKeysField } from '../../forms/ssh-keys-field.tsx';
import { useT } from '../../i18n/index.ts';

/** Lists the SSH public keys that are offered when the user creates a guest. */
export function SshKeys() {
  const t = useT();
  const answer = useCall(sshKeyList, ownAccount());
  const [isAdding, setAdding] = useState(false);
  const [removing, setRemoving] = useState<{ name: string; fingerprint: string }>();
  return (
    <Panel
      title={t('account.sshKeys')}
      actions={
        <Button size="sm" onClick={() => setAdding(true)}>
          {t('account.addSshKey')}
        </Button>
      }
    >
      <Loaded answer={answer}>
        {(keys) =>
          keys.length === 0 ? (
            <p className="ry-subtle">{t('account.noSshKeys')}</p>
          ) : (
            <ValueTable label={t('account.sshKeys')} name={t('column.name')} value={t('word.fingerprint')}>
              {keys.map(({ fingerprint, type, comment }) => (
                <ValueRow
                  key={fingerprint}
                  name={comment || type}
                  actions={
                    <RowButton
                      text={t('action.remove')}
                      label={t('action.removeOf', { device: comment || type })}
                      onClick={() => setRemoving({ name: comment || type, fingerprint })}
                    />
                  }
                >
                  <span className="ry-id">{fingerprint}</span>
                </ValueRow>
              ))}
            </ValueTable>
          )
        }
      </Loaded>
      {isAdding ? <AddDialog onClose={() => setAdding(false)} /> : null}
      {removing ? (
        <ConfirmDialog
          title={t('account.removeSshKey', { name: removing.name })}
          confirm={t('action.remove')}
          onClose={() => setRemoving(undefined)}
          request={requestOf(sshKeyRemove, { ...ownAccount(), fingerprint: removing.fingerprint })}
          refresh={[sshKeyList]}
        >
          <p>{t('account.removeSshKeyBody')}</p>
        </ConfirmDialog>
      ) : null}
    </Panel>
  );
}

function AddDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [{ text }, bind] = useFields({ text: '' });
  // Only parsed keys are sent, so that a private key never leaves the browser.
  const keys = readSshKeys(text).lines?.join('\n') ?? '';
  return (
    <FormDialog
      title={t('account.addSshKey')}
      ready={keys !== ''}
      onClose={onClose}
      request={requestOf(sshKeyAdd, { ...ownAccount(), 'ssh-public-keys': keys })}
      refresh={[sshKeyList]}
    >
      <SshKeysField {...bind('text', 'ssh-public-keys')} withoutSaved />
    </FormDialog>
  );
}
