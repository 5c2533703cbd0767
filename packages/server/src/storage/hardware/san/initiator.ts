/** The names by which an array recognizes this node. */
import type { SanReport } from '@ryokan/api/methods/storage/san.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { missingToolText } from '../../../host/process/tools.ts';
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
    return msg`[san.noHostNqn] this node has no NVMe identity in /etc/nvme/hostnqn and /etc/nvme/hostid. Reinstall the package 'nvme-cli'`;
  return attribute('/sys/module/nvme_core/parameters/multipath') === 'N'
    ? msg`[san.noNativeMultipath] NVMe multipathing is off. Remove 'nvme_core.multipath=N' and reboot the node`
    : undefined;
}

const identities = [
  { type: 'iscsi', key: 'iscsi-initiator-name', file: '/etc/iscsi/initiatorname.iscsi' },
  { type: 'nvmeof', key: 'nvme-host-nqn', file: '/etc/nvme/hostnqn' },
  { type: 'nvmeof', key: 'nvme-host-id', file: '/etc/nvme/hostid' },
] as const;

/** The storage types whose arrays recognize a node by a name. */
export const initiatorTypes: readonly string[] = identities.map(({ type }) => type);

/** An array takes two nodes with one name for the same host, so the login of one can end the session of the other. */
export function duplicateInitiators(
  nodes: Readonly<Record<string, Omit<SanReport, 'luns'>>>,
  types = initiatorTypes,
) {
  return identities
    .filter(({ type }) => types.includes(type))
    .flatMap(({ key, file }) =>
      [...new Set(Object.values(nodes).flatMap((node) => node[key] ?? []))].flatMap((name) => {
        const owners = Object.keys(nodes).filter((node) => nodes[node]?.[key] === name);
        const text = msg`[san.duplicateName] The nodes ${owners.join(', ')} have the same initiator name.`;
        const remedy = msg`[san.duplicateNameRemedy] Give each node its own name in ${file}, and reboot it.`;
        return owners.length > 1 ? { name, owners, text, remedy } : [];
      }),
    );
}
