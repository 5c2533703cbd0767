import { nodeNatBridge } from '@ryokan/api/methods/node/nodes.ts';
import { requestOf } from '../api/request.ts';
import { trackTask, waitForTaskSuccess } from '../api/run.ts';
import { useT } from '../i18n/index.ts';
import { rulesOf } from './core/rules.ts';
import { useFields } from './core/use-fields.ts';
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
  const [{ iface, cidr }, bind] = useFields({ iface: 'vmbr0', cidr: '' });
  return (
    <FormDialog
      title={t('natBridge.title')}
      submit={t('word.create')}
      rules={rulesOf(nodeNatBridge)}
      ready={iface !== ''}
      failed=""
      onClose={props.onClose}
      request={requestOf(nodeNatBridge, { node: props.node, iface, cidr: cidr || undefined })}
      onSubmit={async (send) => {
        const upid = await send();
        if (!props.onMade) return trackTask(upid);
        await waitForTaskSuccess(upid);
        props.onMade(iface);
      }}
    >
      <p>{t('natBridge.explain')}</p>
      <TextField {...bind('iface', 'nat-iface')} label={t('column.name')} required mono trim />
      <TextField
        {...bind('cidr', 'nat-cidr')}
        label={t('natBridge.cidr')}
        help={t('natBridge.cidrHelp')}
        placeholder="10.10.10.1/24"
        mono
        trim
      />
    </FormDialog>
  );
}
