/** The names by which an array recognizes this node. */
import { msg, type Text } from '@ryokan/api/text.ts';
import { missingToolText } from '../../host/process/tools.ts';
import { attribute } from './topology.ts';

export function readInitiator() {
  const iscsi = attribute('/etc/iscsi/initiatorname.iscsi');
  return {
    iscsiName: /^InitiatorName=(\S+)/m.exec(iscsi)?.[1],
    iscsiAlias: /^InitiatorAlias=(.+)/m.exec(iscsi)?.[1],
    hostNqn: attribute('/etc/nvme/hostnqn') || undefined,
    hostId: attribute('/etc/nvme/hostid') || undefined,
  };
}

/** Returns the reason why this node cannot use NVMe over TCP, if there is one. */
export function nvmeProblem(): Text | undefined {
  const { hostNqn, hostId } = readInitiator();
  const missing = missingToolText('nvme');
  if (missing) return missing;
  if (!hostNqn || !hostId)
    return msg(
      'san.noHostNqn',
    )`This node has no NVMe identity in /etc/nvme/hostnqn and /etc/nvme/hostid. Reinstall the package 'nvme-cli'.`;
  return attribute('/sys/module/nvme_core/parameters/multipath') === 'N'
    ? msg(
        'san.noNativeMultipath',
      )`NVMe multipathing is off. Remove 'nvme_core.multipath=N' and reboot the node.`
    : undefined;
}
