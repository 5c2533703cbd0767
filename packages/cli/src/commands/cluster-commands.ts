/**
 * Hand-written `pvecm` commands. `status`, `nodes` and `expected` print the headings and fields of Proxmox
 * VE, which scripts and guides rely on. The data comes from the etcd members and the reachable nodes.
 */
import { exitCode, LocalError } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';
import { isRecord, machineReadableText } from '../output/render.ts';
import { printable } from '../output/width.ts';
import type { Session } from '../session.ts';

interface Member {
  readonly name: string;
  readonly address: string;
  readonly id: number;
  readonly votes: number;
  readonly local: boolean;
  readonly online: boolean;
}

export interface Cluster {
  readonly name: string;
  readonly version: number;
  readonly quorate: boolean;
  readonly members: readonly Member[];
  readonly witness?: { readonly name: string; readonly votes: number; readonly online: boolean };
  /** Members that may still accept a removed node until they come back online. */
  readonly behind?: readonly string[];
}

async function readCluster(session: Session): Promise<Cluster> {
  const rows = async (path: string) => {
    const { data } = await session.api.call('GET', path, {});
    return Array.isArray(data) ? data.filter(isRecord) : [];
  };
  const [status, config, { data: standing }] = await Promise.all([
    rows('/cluster/status'),
    rows('/cluster/config/nodes'),
    session.api.call('GET', '/cluster/config/standing', {}),
  ]);
  const cluster = status.find(({ type }) => type === 'cluster');
  if (!cluster)
    throw new LocalError("this node is not part of a cluster. Create one with 'pvecm create NAME'");
  const { state, witness, behind } = isRecord(standing) ? standing : {};
  if (state === 'removed')
    throw new LocalError(
      `this node was removed from cluster '${printable(String(cluster.name))}'. Its guests keep running, but nothing can be changed. 'pvecm leave' lets it run alone with its guests; 'pvecm add ADDRESS' joins a cluster again`,
    );
  const votesOf = (name: unknown) => Number(config.find((entry) => entry.name === name)?.quorum_votes ?? 0);
  return {
    name: String(cluster.name),
    version: Number(cluster.version),
    quorate: Number(cluster.quorate) === 1,
    members: status
      .filter(({ type }) => type === 'node')
      .map(({ name, ip, nodeid, local, online }) => ({
        name: String(name),
        address: String(ip),
        id: Number(nodeid),
        votes: votesOf(name),
        local: Number(local) === 1,
        online: Number(online) === 1,
      }))
      .sort((a, b) => a.id - b.id),
    ...(isRecord(witness)
      ? {
          witness: {
            name: String(witness.name),
            votes: Number(witness.votes),
            online: Number(witness.online) === 1,
          },
        }
      : {}),
    behind: Array.isArray(behind) ? behind.map(String) : [],
  };
}

const heading = (title: string): string => `${title}\n${'-'.repeat(title.length)}\n`;
const field = (name: string, value: string | number): string => `${`${name}:`.padEnd(18)}${value}\n`;
const hex = (id: number): string => `0x${id.toString(16).padStart(8, '0')}`;
const totalVotes = (members: readonly Member[]): number => members.reduce((all, { votes }) => all + votes, 0);

/** Returns the full output of `pvecm status`. */
export function statusText(cluster: Cluster, now: Date): string {
  const { name, version, quorate, members } = cluster;
  const present = members.filter(({ online }) => online);
  return [
    heading('Cluster information'),
    field('Name', name),
    field('Config Version', version),
    field('Transport', 'etcd'),
    field('Secure auth', 'on'),
    '\n',
    heading('Quorum information'),
    field('Date', now.toString().replace(/^(\w+ \w+ \d+) (\d+) (\S+).*/, '$1 $3 $2')),
    field('Quorum provider', 'etcd'),
    field('Nodes', present.length),
    field('Node ID', hex(members.find(({ local }) => local)?.id ?? 0)),
    field('Ring ID', `${Math.min(...present.map(({ id }) => id))}.${version.toString(16)}`),
    field('Quorate', quorate ? 'Yes' : 'No'),
    '\n',
    votesText(cluster),
    '\n',
    membersText(present, (member) => [hex(member.id), member.address], cluster.witness),
    outdatedMembersText(cluster),
  ].join('');
}

const outdatedMembersText = ({ behind = [] }: Cluster): string =>
  behind.length === 0
    ? ''
    : `\nNot up to date: ${behind.map(printable).join(', ')}. Until they are online, they may let in a node that was removed\n`;

export function votesText({ quorate, members, witness }: Cluster): string {
  const expected = totalVotes(members) + (witness?.votes ?? 0);
  const present = totalVotes(members.filter(({ online }) => online)) + (witness?.online ? witness.votes : 0);
  const flags = [...(quorate ? ['Quorate'] : []), ...(witness ? ['Qdevice'] : [])];
  return [
    heading('Votequorum information'),
    field('Expected votes', expected),
    field('Highest expected', expected),
    field('Total votes', present),
    field('Quorum', `${Math.floor(expected / 2) + 1}${quorate ? '' : ' Activity blocked'}`),
    field('Flags', flags.join(' ')),
  ].join('');
}

/**
 * Formats the membership table. If the cluster has a witness, an extra Qdevice column shows whether the
 * witness is alive and voting.
 */
export function membersText(
  members: readonly Member[],
  cells: (member: Member) => readonly [id: string, name: string],
  witness?: Cluster['witness'],
): string {
  const column = (text: string) => (witness ? ` ${text.padStart(10)}` : '');
  const line = (id: string, votes: string | number, device: string, name: string) =>
    `${id.padStart(10)} ${String(votes).padStart(10)}${column(device)} ${name}\n`;
  const state = witness?.online ? 'A,V,NMW' : 'NA,NV,NMW';
  const rows = members.map((member) => {
    const [id, name] = cells(member);
    return line(id, member.votes, state, `${name}${member.local ? ' (local)' : ''}`);
  });
  if (witness) rows.push(line(hex(0), witness.votes, '', 'Qdevice'));
  return `${heading('Membership information')}${line('Nodeid', 'Votes', 'Qdevice', 'Name')}${rows.join('')}`;
}

/** Creates a command that prints cluster state. `machine` selects the data for JSON and YAML output. */
function clusterInfoCommand(
  words: string,
  description: string,
  text: (cluster: Cluster) => string,
  machine: (cluster: Cluster) => unknown = (cluster) => cluster,
): LocalCommand {
  return {
    spec: { words, args: [], params: {}, required: [], implied: [] },
    description,
    paramHelp: {},
    plain: true,
    run: async (session) => {
      const { system, output } = session;
      const cluster = await readCluster(session);
      system.out((await machineReadableText(machine(cluster), output.format)) ?? text(cluster));
      return exitCode.ok;
    },
  };
}

const expectedCommand: LocalCommand = {
  spec: {
    words: 'pvecm expected',
    args: ['expected'],
    params: { expected: { type: 'integer' } },
    required: [],
    implied: [],
  },
  description:
    'Shows the expected and the current number of votes. The number depends on the nodes and cannot be changed.',
  paramHelp: {
    expected: { description: 'Accepted for scripts. Any number other than the current one is rejected.' },
  },
  plain: true,
  run: async (session, parsed) => {
    const cluster = await readCluster(session);
    const wanted = singleParam(parsed, 'expected');
    const votes = totalVotes(cluster.members) + (cluster.witness?.votes ?? 0);
    // Lowering the expected votes would allow split brain: a minority could write its own diverging config.
    if (wanted !== undefined && Number(wanted) !== votes)
      throw new LocalError(
        `the cluster expects ${votes} ${votes === 1 ? 'vote' : 'votes'}, and this cannot be set to ${wanted}. Start the missing nodes, or remove those that are gone for good with 'pvecm delnode NODE' while the cluster has a quorum`,
      );
    session.system.out(votesText(cluster));
    return exitCode.ok;
  },
};

const qdeviceSetup: LocalCommand = {
  spec: {
    words: 'pvecm qdevice setup',
    args: ['address'],
    params: { address: { type: 'string' } },
    required: [],
    implied: [],
  },
  description:
    'Prints the command to set up another machine as the witness of this cluster. A witness provides an additional vote, so that either of two nodes can fail.',
  paramHelp: { address: { description: 'Address of the machine on which you will run the command.' } },
  plain: true,
  run: async ({ api, system }, parsed) => {
    const { data } = await api.call('POST', '/cluster/config/join-token', {});
    const { hostname, fingerprint, token } = isRecord(data) ? data : {};
    const address = singleParam(parsed, 'address');
    const place = address === undefined ? 'any Debian machine that is not a node of the cluster' : address;
    system.out(
      `Run this on ${printable(place)} (in a checkout, as ./ryokan):\n\n  sudo ryokan witness ${hostname} --fingerprint ${fingerprint}\n\nIt asks for this join token, which is valid for one hour:\n\n  ${token}\n`,
    );
    return exitCode.ok;
  },
};

const removeNode: LocalCommand = {
  spec: {
    words: 'pvecm delnode',
    args: ['node'],
    params: { node: { type: 'string', format: 'pve-node' }, override: { type: 'boolean' } },
    required: ['node'],
    implied: [],
  },
  description:
    'Removes a node or the witness from the cluster. The other members no longer accept its certificate. When it is powered on again, it can run alone or rejoin.',
  paramHelp: {
    node: { description: 'The node, which should be powered off.' },
    override: { description: 'Remove the node even if it still has Ceph daemons, or Ceph does not respond.' },
  },
  plain: true,
  run: async ({ api, system, output }, parsed) => {
    const node = singleParam(parsed, 'node') ?? '';
    const options: Record<string, string> = singleParam(parsed, 'override') === '1' ? { override: '1' } : {};
    const { data } = await api.call('GET', '/cluster/config/check', { change: 'remove', node, ...options });
    const checks = isRecord(data) && Array.isArray(data.checks) ? data.checks.filter(isRecord) : [];
    if (!output.quiet)
      for (const { state, text } of checks)
        system.out(`${state === 'ok' ? '' : 'WARN: '}${printable(String(text))}\n`);
    await api.call('DELETE', `/cluster/config/nodes/${encodeURIComponent(node)}`, options);
    return exitCode.ok;
  },
};

/**
 * Creates a stub for a Proxmox VE command that does not apply to Ryokan. The stub fails with a message that
 * names the replacement.
 */
function unsupportedCommand(
  words: string,
  args: readonly string[],
  params: LocalCommand['spec']['params'],
  instead: string,
): LocalCommand {
  const ignored = Object.keys(params).map((name) => [name, { description: 'Has no effect.' }] as const);
  return {
    spec: { words, args, params, required: [], implied: [] },
    description: `Only used by Proxmox VE. ${instead}.`,
    paramHelp: Object.fromEntries(ignored),
    plain: true,
    run: async () => {
      throw new LocalError(`'${words}' exists only in Proxmox VE. ${instead}`);
    },
  };
}

const keygen = unsupportedCommand(
  'pvecm keygen',
  ['filename'],
  { filename: { type: 'string' } },
  "Each node creates its own keys when it creates or joins a cluster; 'pvecm updatecerts' renews its certificate",
);

const migrationTunnel = unsupportedCommand(
  'pvecm mtunnel',
  ['extra-args'],
  {
    'extra-args': { type: 'array' },
    get_migration_ip: { type: 'boolean' },
    migration_network: { type: 'string' },
    'run-command': { type: 'boolean' },
  },
  "Migrations open their own encrypted connection: use 'qm migrate', and the datacenter option 'migration' to choose the network",
);

const qdeviceRemove: LocalCommand = {
  spec: { words: 'pvecm qdevice remove', args: [], params: {}, required: [], implied: [] },
  description: 'Removes the witness from the cluster.',
  paramHelp: {},
  plain: true,
  run: async (session) => {
    const { witness } = await readCluster(session);
    if (!witness) throw new LocalError('this cluster has no witness');
    await session.api.call('DELETE', `/cluster/config/nodes/${encodeURIComponent(witness.name)}`, {});
    return exitCode.ok;
  },
};

export const clusterCommands: readonly LocalCommand[] = [
  clusterInfoCommand(
    'pvecm status',
    'Shows the cluster, its quorum and the nodes that are present.',
    (cluster) => statusText(cluster, new Date()),
  ),
  clusterInfoCommand(
    'pvecm nodes',
    'Lists the nodes that are present, with their votes.',
    ({ members, witness }) =>
      `\n${membersText(
        members.filter(({ online }) => online),
        ({ id, name }) => [String(id), name],
        witness,
      )}`,
    ({ members }) => members,
  ),
  expectedCommand,
  qdeviceSetup,
  qdeviceRemove,
  removeNode,
  keygen,
  migrationTunnel,
];
