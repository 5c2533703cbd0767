import { Button } from '@patternfly/react-core';
import { sortBridges } from '@ryokan/api/methods/network/bridge-order.ts';
import { nodeNetwork } from '@ryokan/api/methods/network/node-network.ts';
import { useState } from 'react';
import { mayUseBridge, usePermissionTable } from '../api/privileges.ts';
import { useCall } from '../api/query.ts';
import { hasAreaPrivilege } from '../api/session.ts';
import { useUnseen } from '../api/visibility.ts';
import { useT } from '../i18n/index.ts';
import { SelectField } from './fields.tsx';
import { NatBridgeDialog } from './nat-bridge-dialog.tsx';

/** Returns the bridges to which the user may connect a guest, or with `all`, those that the user may see. */
export function useBridges(node: string, all = false) {
  const table = usePermissionTable();
  const { data, refetch } = useCall(nodeNetwork, { node, type: 'any_bridge' }, { enabled: node !== '' });
  const bridges = sortBridges(
    (data ?? [])
      .filter((bridge) => all || !table || mayUseBridge(table, bridge))
      .map((bridge) => bridge.iface),
  );
  return { bridges, loaded: data !== undefined, refetch };
}

/**
 * Selects one of the node's bridges, or user-mode networking if the guest supports it. Offers to create a
 * bridge if the node has none.
 */
export function BridgeField(props: {
  id: string;
  node: string;
  /** Bridge name, or '' for user-mode networking. */
  value: string;
  /** Set for containers, which do not support user-mode networking. */
  bridgesOnly?: boolean;
  onChange: (bridge: string) => void;
  problem?: string | undefined;
}) {
  const t = useT();
  const unseenBridges = useUnseen('bridges');
  const { bridges, loaded, refetch } = useBridges(props.node);
  const [offering, setOffering] = useState(false);
  const { bridgesOnly = false } = props;
  const none = loaded && bridges.length === 0 ? (unseenBridges?.text ?? t('hardware.noBridge')) : undefined;
  const listed = props.value === '' || bridges.includes(props.value);
  return (
    <>
      <SelectField
        id={props.id}
        label={t('word.bridge')}
        value={props.value}
        onChange={props.onChange}
        help={
          bridgesOnly || (none && unseenBridges)
            ? none
            : props.value === ''
              ? t('hardware.userNetHelp')
              : undefined
        }
        // If the node has no bridge, show the no-bridge hint instead of the less helpful empty-field error.
        problem={props.problem && ((bridgesOnly ? none : undefined) ?? props.problem)}
        choices={[
          ...bridges.map((bridge) => ({ value: bridge, label: bridge })),
          ...(listed ? [] : [{ value: props.value, label: t('hardware.notHere', { name: props.value }) }]),
          ...(bridgesOnly
            ? props.value === ''
              ? [{ value: '', label: t('hardware.chooseBridge'), disabled: true }]
              : []
            : [{ value: '', label: t('hardware.userNet') }]),
        ]}
      >
        {loaded && bridges.length === 0 && !unseenBridges && hasAreaPrivilege('nodes', 'Sys.Modify') ? (
          <Button variant="secondary" onClick={() => setOffering(true)}>
            {t('natBridge.offer')}
          </Button>
        ) : null}
      </SelectField>
      {offering ? (
        <NatBridgeDialog
          node={props.node}
          onClose={() => setOffering(false)}
          onMade={(iface) => {
            refetch();
            props.onChange(iface);
          }}
        />
      ) : null}
    </>
  );
}
