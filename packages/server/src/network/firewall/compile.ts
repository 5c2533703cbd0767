/**
 * Pure compiler from firewall documents to an nftables ruleset. Golden files are in test/fixtures/firewall.
 *
 * Guest traffic is filtered in the bridge family at the prerouting and postrouting hooks, which see traffic
 * between guests as well as traffic to and from the node. The node's own traffic is filtered in the inet
 * family.
 *
 * Invalid lines and unknown names are reported, and fail closed as described in references/resolve.ts.
 */
import type { AnyText } from '@ryokan/api/text.ts';
import { type FirewallVnet, vnetChains } from '../sdn/firewall/compile.ts';
import { type ChainInput, isEnabled } from './compile-chain.ts';
import {
  type BridgeFeatures,
  establishedMark,
  type FirewallGuest,
  type FirewallNetDevice,
  invalidMark,
  netDeviceStatements,
} from './compile-guest.ts';
import { type FirewallNode, hostChains, isNodeEnabled } from './compile-host.ts';
import { helperObjects } from './conntrack/connection-helpers.ts';
import { openConnectionSets } from './conntrack/open-connections.ts';
import type { FirewallDocument } from './document.ts';
import { lineProblems } from './references/resolve.ts';

export interface FirewallInput extends ChainInput, BridgeFeatures {
  /** Name of the nftables tables. Each node has its own. */
  readonly table: string;
  readonly guests: readonly FirewallGuest[];
  readonly vnets?: readonly FirewallVnet[];
  /** The result of `prepareVnetFilter`. */
  readonly matchesBridgeNames?: boolean;
  readonly node?: FirewallNode | undefined;
}

/** A line, rule or option that does not apply as written. */
export interface CompileProblem {
  /** VMID of the affected guest, or 0 for the node and the datacenter. */
  readonly vmid: number;
  /** Message that names the document, the line or rule, and the reason. */
  readonly text: AnyText;
}

export interface CompiledFirewall {
  /** Script for `nft -f` that replaces the tables in one transaction, so that no packet passes unfiltered. */
  readonly text: string;
  readonly problems: readonly CompileProblem[];
}

/** Returns an nft script that deletes the node's tables and also succeeds if they do not exist. */
export function deleteTablesScript(table: string): string {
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
    compiler.addVnets(input.vnets ?? []);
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
    this.#objects = [...helperObjects(node.helpers ?? []), ...openConnectionSets];
    this.#inet = hostChains({ ...this.input, report: this.#reporter(0) }, node);
  }

  addVnets(vnets: readonly FirewallVnet[]): void {
    for (const { path, document } of vnets) this.reportLines(0, path, document);
    const { inet, bridge } = vnetChains(
      { ...this.input, report: this.#reporter(0) },
      vnets,
      this.input.matchesBridgeNames,
    );
    Object.assign(this.#inet, inet);
    Object.assign(this.#bridge, bridge);
  }

  /** Reports the lines of a document that could not be parsed. */
  reportLines(vmid: number, path: string, document: FirewallDocument): void {
    lineProblems(path, document).forEach(this.#reporter(vmid));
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
      deleteTablesScript(table).trimEnd(),
      ...(Object.keys(inet).length > 0 ? tableLines('inet', table, inet, this.#objects) : []),
      ...(Object.keys(this.#bridge).length > 0 ? tableLines('bridge', table, bridge) : []),
      '',
    ].join('\n');
  }

  /**
   * Returns the base chains that dispatch packets to the per-device chains. They run after br_netfilter,
   * which has priority 0.
   */
  #entrances(): Chains {
    if (this.#netDevices.length === 0) return {};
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

  /**
   * Returns a report function that skips duplicates, because one rule can be compiled into several chains.
   */
  #reporter(vmid: number): (text: AnyText) => void {
    return (text) => {
      if (!this.problems.some((existing) => existing.vmid === vmid && String(existing.text) === String(text)))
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
      `ct state established,related meta mark set meta mark | ${establishedMark}`,
      `ct state invalid meta mark set meta mark | ${invalidMark}`,
    ],
  ]),
);

const refuseStatements = [
  'meta l4proto tcp reject with tcp reset',
  'meta protocol { ip, ip6 } reject with icmpx type port-unreachable',
  'drop',
];
