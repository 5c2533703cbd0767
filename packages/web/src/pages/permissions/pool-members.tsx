import { poolList, poolUpdate } from '@ryokan/api/methods/access/pools.ts';
import { sdnVnets } from '@ryokan/api/methods/sdn/networks.ts';
import { guestNameOf } from '../../api/guest-names.ts';
import { invalidate, useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { run } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { RowButton } from '../../components/tables/value-table.tsx';
import { rulesOf } from '../../forms/core/rules.ts';
import { useFields } from '../../forms/core/use-fields.ts';
import { CheckField, TextField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';

/** Dialog for listing, adding and removing the members of a pool. */
export function PoolMembers({ pool, onClose }: { pool: string; onClose: () => void }) {
  const t = useT();
  const answer = useCall(poolList, { poolid: pool });
  const [{ vms, storage, network, move }, bind] = useFields({
    vms: '',
    storage: '',
    network: '',
    move: false,
  });
  const vnets = useCall(sdnVnets.list, {}).data ?? [];
  const item = (name: string, member: { vms: string } | { storage: string } | { network: string }) => (
    <li key={name}>
      <span className="ry-inline-list">
        <span className="ry-id">{name}</span>
        <RowButton
          text={t('action.remove')}
          label={t('action.removeOf', { device: name })}
          onClick={() =>
            void run(t('access.removeFailed', { name }), () =>
              api
                .call(poolUpdate, { poolid: pool, ...member, delete: true })
                .then(() => invalidate(poolList)),
            )
          }
        />
      </span>
    </li>
  );
  return (
    <FormDialog
      title={t('rights.poolMembers', { pool })}
      submit={t('access.add')}
      rules={rulesOf(poolUpdate)}
      ready={vms.trim() !== '' || storage.trim() !== '' || network.trim() !== ''}
      onClose={onClose}
      request={requestOf(poolUpdate, {
        poolid: pool,
        vms: vms.trim() || undefined,
        storage: storage.trim() || undefined,
        network: network.trim() || undefined,
        'allow-move': move || undefined,
      })}
      refresh={[poolList]}
    >
      <Loaded answer={answer}>
        {([poolDetails]) => (
          <ul className="ry-word-list">
            {poolDetails?.members?.map(({ vmid, storage: name = '' }) =>
              vmid === undefined
                ? item(name, { storage: name })
                : item(guestNameOf(vmid), { vms: String(vmid) }),
            )}
            {poolDetails?.networks?.map((name) => item(name, { network: name }))}
            {poolDetails?.members?.length || poolDetails?.networks?.length ? null : (
              <li className="ry-subtle">–</li>
            )}
          </ul>
        )}
      </Loaded>
      <TextField
        {...bind('vms', 'pool-vms')}
        name={['vms', 'guest.missing']}
        label={t('rights.poolVms')}
        placeholder="100,101"
        mono
      />
      <TextField
        {...bind('storage', 'pool-storage')}
        name={['storage', 'storage.missing']}
        label={t('rights.poolStorages')}
        placeholder="local"
        mono
      />
      <TextField
        {...bind('network', 'pool-network')}
        label={t('rights.poolNetworks')}
        placeholder="vnet/localnetwork/vmbr0"
        suggestions={vnets.map(({ zone, vnet }) => `vnet/${zone}/${vnet}`)}
        mono
      />
      <CheckField {...bind('move', 'pool-move')} label={t('rights.poolMove')} />
    </FormDialog>
  );
}
