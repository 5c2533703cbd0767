import { nodeNatBridge } from '@ryokan/api/methods/node/nodes.ts';
import { useState } from 'react';
import { requestOf } from '../api/request.ts';
import { trackTask, waitForTaskSuccess } from '../api/run.ts';
import { useT } from '../i18n/index.ts';
import { rulesOf } from './core/rules.ts';
import { TextField } from './fields.tsx';
import { FormDialog } from './form-dialog.tsx';

/**
 * Dialog that creates the isolated NAT bridge. It first explains what the bridge does and what remains
 * unchanged.
 */
export function NatBridgeDialog(props: {
  node: string;
  onClose: () => void;
  onMade?: (iface: string) => void;
}) {
  const t = useT();
  const [iface, setIface] = useState('vmbr0');
  const [cidr, setCidr] = useState('');
  return (
    <FormDialog
      title={t('natBridge.title')}
      submit={t('natBridge.create')}
      rules={rulesOf(nodeNatBridge)}
      ready={iface !== ''}
      failed=""
      onClose={props.onClose}
      request={requestOf(nodeNatBridge, { node: props.node, iface, ...(cidr ? { cidr } : {}) })}
      onSubmit={async (send) => {
        const upid = await send();
        if (!props.onMade) return trackTask(upid);
        await waitForTaskSuccess(upid);
        props.onMade(iface);
      }}
    >
      <p>{t('natBridge.explain')}</p>
      <TextField
        id="nat-iface"
        label={t('natBridge.name')}
        required
        mono
        value={iface}
        onChange={(value) => setIface(value.trim())}
      />
      <TextField
        id="nat-cidr"
        label={t('natBridge.cidr')}
        help={t('natBridge.cidrHelp')}
        placeholder="10.10.10.1/24"
        mono
        value={cidr}
        onChange={(value) => setCidr(value.trim())}
      />
    </FormDialog>
  );
}
