/**
 * Firewall documents to an nftables ruleset. Pure; golden cases stand in test/fixtures/firewall.
 *
 * Guests' network devices are filtered in family bridge, at the hooks prerouting and postrouting, so that packets from
 * and to the node itself are seen as well as those between guests. The node's own packets are filtered in family inet.
 * A line or rule that has no meaning is skipped and reported; all others take effect, as in Proxmox VE.
 */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type ChainInput, isEnabled } from './compile-chain.ts';
import {
  type BridgeFeatures,
  type FirewallGuest,
  type FirewallNetDevice,
  invalidMark,
  knownMark,
  netDeviceStatements,
} from './compile-guest.ts';
import { type FirewallNode, hostChains, isNodeEnabled } from './compile-host.ts';
import { helperObjects } from './connection-helpers.ts';
import { documentProblems, type FirewallDocument } from './document.ts';

export interface FirewallInput extends ChainInput, BridgeFeatures {
  /** Name of the tables; a node's own. */
  readonly table: string;
  readonly guests: readonly FirewallGuest[];
  readonly node?: FirewallNode | undefined;
}

/** A line, a rule or an option that was skipped. */
export interface CompileProblem {
  /** VMID whose rules are concerned; 0 is the node itself, and the datacenter. */
  readonly vmid: number;
  /** Names the document, the line or rule, and the reason. */
  readonly text: AnyText;
}

export interface CompiledFirewall {
  /** One transaction for `nft -f`: the old tables go, the new ones come, and no packet passes in between. */
  readonly text: string;
  readonly problems: readonly CompileProblem[];
}

/** Text that removes the node's tables, whether they are there or not. */
export function removalText(table: string): string {
  return ['bridge', 'inet']
    .map((family) => `table ${family} ${table} {}\ndelete table ${family} ${table}\n`)
    .join('');
}

export function compileFirewall(input: FirewallInput): CompiledFirewall {
  const compiler = new Compiler(input);
  if (isEnabled(input.cluster)) {
    compiler.reportLines(0, 'firewall/cluster.fw', input.cluster);
    for (const guest of input.guests) if (isEnabled(guest.document)) compiler.addGuest(guest);
    if (input.node && isNodeEnabled(input.cluster, input.node.document)) compiler.addNode(input.node);
  }
  return { text: compiler.text(), problems: compiler.problems };
}

type Chains = Record<string, readonly string[]>;

class Compiler {
  readonly problems: CompileProblem[] = [];
  readonly #netDevices: FirewallNetDevice[] = [];
  readonly #bridge: Chains = {};
  #inet: Chains = {};
  #objects: readonly string[] = [];

  constructor(private readonly input: FirewallInput) {}

  addGuest(guest: FirewallGuest): void {
    const { vmid, document, netDevices } = guest;
    this.reportLines(vmid, `firewall/${vmid}.fw`, document);
    const input = { ...this.input, report: this.#reporter(vmid) };
    for (const netDevice of netDevices) {
      for (const direction of ['out', 'in'] as const) {
        this.#bridge[`${netDevice.ifname}-${direction}`] = netDeviceStatements(
          input,
          guest,
          netDevice,
          direction,
        );
      }
    }
    this.#netDevices.push(...netDevices);
  }

  addNode(node: FirewallNode): void {
    this.reportLines(0, node.path, node.document);
    this.#objects = helperObjects(node.helpers ?? []);
    this.#inet = hostChains({ ...this.input, report: this.#reporter(0) }, node);
  }

  /** Lines that are not understood. */
  reportLines(vmid: number, path: string, document: FirewallDocument): void {
    const report = this.#reporter(vmid);
    for (const { line, text } of documentProblems(document))
      report(msg('firewall.problemInLine')`${path} line ${line}: ${text}`);
  }

  text(): string {
    const { table, tracking, reject } = this.input;
    const marks = tracking === 'marks' && this.#netDevices.length > 0 ? marksChains : {};
    const inet = {
      ...marks,
      ...('host-in' in this.#inet ? { refuse: refuseStatements } : {}),
      ...this.#inet,
    };
    const bridge = { ...(reject ? { refuse: refuseStatements } : {}), ...this.#bridge, ...this.#entrances() };
    return [
      removalText(table).trimEnd(),
      ...(Object.keys(inet).length > 0 ? tableLines('inet', table, inet, this.#objects) : []),
      ...(this.#netDevices.length > 0 ? tableLines('bridge', table, bridge) : []),
      '',
    ].join('\n');
  }

  /** Where packets go into the chains: behind br_netfilter, which works at priority 0. */
  #entrances(): Chains {
    const verdicts = (direction: 'in' | 'out') =>
      this.#netDevices.map(({ ifname }) => `"${ifname}" : jump ${ifname}-${direction}`).join(', ');
    return {
      'from-guests': [
        'type filter hook prerouting priority 10; policy accept;',
        `iifname vmap { ${verdicts('out')} }`,
      ],
      'to-guests': [
        'type filter hook postrouting priority 10; policy accept;',
        `oifname vmap { ${verdicts('in')} }`,
      ],
    };
  }

  /** One rule may stand in several chains. */
  #reporter(vmid: number): (text: AnyText) => void {
    return (text) => {
      if (!this.problems.some((one) => one.vmid === vmid && String(one.text) === String(text)))
        this.problems.push({ vmid, text });
    };
  }
}

const tableLines = (
  family: string,
  table: string,
  chains: Chains,
  objects: readonly string[] = [],
): string[] => [
  `table ${family} ${table} {`,
  ...objects.map((line) => `  ${line}`),
  ...Object.entries(chains).flatMap(([name, lines]) => [
    `  chain ${name} {`,
    ...lines.map((line) => `    ${line}`),
    '  }',
  ]),
  '}',
];

const marksChains: Chains = Object.fromEntries(
  ['prerouting', 'output'].map((hook) => [
    hook,
    [
      `type filter hook ${hook} priority -150; policy accept;`,
      `ct state established,related meta mark set meta mark | ${knownMark}`,
      `ct state invalid meta mark set meta mark | ${invalidMark}`,
    ],
  ]),
);

const refuseStatements = [
  'meta l4proto tcp reject with tcp reset',
  'meta protocol { ip, ip6 } reject with icmpx type port-unreachable',
  'drop',
];
