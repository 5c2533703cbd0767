/**
 * Handlers for the host's network interfaces, DNS servers and /etc/hosts. Interface changes are written to a
 * draft, which network/host applies.
 */
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  nodeDns,
  nodeDnsSet,
  nodeHosts,
  nodeHostsSet,
  nodeNetstat,
  nodeNetwork,
  nodeNetworkCreate,
  nodeNetworkDelete,
  nodeNetworkDiscard,
  nodeNetworkGet,
  nodeNetworkSet,
} from '@ryokan/api/methods/network/node-network.ts';
import { msg } from '@ryokan/api/text.ts';
import { reportConsequences, skipInDryRun } from '../../../config-store/dry-run.ts';
import { networkTraffic } from '../../../host/process/procfs.ts';
import { seesBridge } from '../../../network/bridge-access.ts';
import { bridgeOwners } from '../../../network/bridge-owners.ts';
import { changeDraft } from '../../../network/host/draft.ts';
import {
  addInterface,
  changeInterface,
  type InterfaceFields,
  removeInterface,
} from '../../../network/host/edit.ts';
import { networkRows } from '../../../network/host/interface-rows.ts';
import { assertNetworkEditable } from '../../../network/host/manager.ts';
import { discardMigration } from '../../../network/host/migration/migration.ts';
import { hostNetwork, isPhysical } from '../../../network/host/overview.ts';
import { activeTrial } from '../../../network/host/trial/trial.ts';
import type { InterfacesFile } from '../../../network/interfaces-file.ts';
import { readRunningOrPending } from '../../../network/sdn/config/documents.ts';
import { withVnetRows } from '../../../network/sdn/config/vnet-rows.ts';
import {
  assertHostsChangeValid,
  readDns,
  readHosts,
  writeDns,
  writeHosts,
} from '../../../node/system/name-resolution.ts';
import { changedLines } from '../../../util/line-diff.ts';
import { bridgeDependents } from '../../consequences/dependents.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { type HandlerTable, Reply } from '../../handler-table.ts';

export function nodeNetworkHandlers(table: HandlerTable, services: DaemonServices): void {
  interfaceHandlers(table, services);
  nameHandlers(table);
}

function interfaceHandlers(table: HandlerTable, services: DaemonServices): void {
  table.on(nodeNetwork, async ({ node, type }, call) => {
    const { links, definitions, current, draft } = await hostNetwork();
    const all = networkRows(links, definitions, type);
    const rows = withVnetRows(
      all,
      readRunningOrPending(services.store),
      type,
      bridgeOwners(services.store),
    ).filter(
      (row) => (row.type !== 'bridge' && row.type !== 'vnet') || seesBridge(services.store, call, row.iface),
    );
    const changes = draft === undefined ? '' : changedLines(current, draft).join('\n');
    return changes === '' || !call.can(`/nodes/${node}`, ['Sys.Audit']) ? rows : new Reply(rows, { changes });
  });
  table.on(nodeNetworkGet, async ({ iface }) => {
    const { links, definitions } = await hostNetwork();
    const row = networkRows(links, definitions, undefined).find((candidate) => candidate.iface === iface);
    if (!row) throw new ParameterError({ iface: msg`[network.ifaceMissing] interface does not exist` });
    const { iface: _name, ...fields } = row;
    return fields;
  });
  table.on(nodeNetstat, () =>
    [...networkTraffic()].flatMap(([name, { received, sent }]) => {
      const [, vmid, index] = /^(?:tap|veth)(\d+)i(\d+)$/.exec(name) ?? [];
      return vmid === undefined
        ? []
        : [{ vmid, dev: `net${index}`, in: String(sent), out: String(received) }];
    }),
  );
  const change = (edit: (file: InterfacesFile) => void) => async () => {
    assertNetworkEditable();
    await changeDraft(edit, () => activeTrial(services) !== undefined);
    return null;
  };
  const plan = (verb: string) => ({
    plan: ({ iface }: { iface: string }) => {
      assertNetworkEditable();
      skipInDryRun(`${verb} ${iface} in the pending network configuration`);
    },
  });
  table.on(
    nodeNetworkCreate,
    (params) => change((file) => addInterface(file, params.iface, fieldsOf(params)))(),
    plan('adds'),
  );
  table.on(
    nodeNetworkSet,
    ({ delete: removed, ...params }) =>
      change((file) =>
        changeInterface(file, params.iface, fieldsOf(params), removed, isPhysical(params.iface)),
      )(),
    plan('changes'),
  );
  table.on(nodeNetworkDelete, ({ iface }) => change((file) => removeInterface(file, iface))(), {
    plan(params) {
      plan('removes').plan(params);
      reportConsequences(bridgeDependents(services.store, params.iface, services.settings.node));
    },
  });
  table.on(
    nodeNetworkDiscard,
    async () => {
      await discardMigration();
      return null;
    },
    { plan: () => void skipInDryRun('discards the pending network configuration') },
  );
}

const fieldsOf = ({
  node: _node,
  iface: _iface,
  ...fields
}: ParamsOf<typeof nodeNetworkCreate>): InterfaceFields => fields;

function nameHandlers(table: HandlerTable): void {
  table.on(nodeDns, () => {
    const { search, servers } = readDns();
    return {
      ...(search === undefined ? {} : { search }),
      ...Object.fromEntries(servers.slice(0, 3).map((server, i) => [`dns${i + 1}`, server])),
    };
  });
  table.on(
    nodeDnsSet,
    async ({ search, dns1, dns2, dns3 }) => {
      await writeDns(
        search,
        [dns1, dns2, dns3].filter((server) => server !== undefined),
      );
      return null;
    },
    { plan: () => void skipInDryRun('changes /etc/resolv.conf') },
  );
  table.on(nodeHosts, () => readHosts());
  table.on(
    nodeHostsSet,
    async ({ data, digest }) => {
      await writeHosts(data, digest);
      return null;
    },
    {
      plan({ data, digest }) {
        assertHostsChangeValid(data, digest);
        skipInDryRun('replaces /etc/hosts');
      },
    },
  );
}
