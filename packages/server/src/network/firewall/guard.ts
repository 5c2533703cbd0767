/**
 * Puts the rules of this node and of its running guests in place. Which network devices are to be protected stands in
 * DATA/run/firewall/guests/<vmid>.json, written before a network device's tap is made and removed when it has gone;
 * what their rules are stands in the config store. All of it becomes one nftables transaction, under one lock for the
 * node, so that daemon and workers can both do it. The rules are the kernel's then: they hold while no daemon runs.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg, reviveTexts } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { uptime } from '../../host/process/procfs.ts';
import type { Locks } from '../../tasks/locks.ts';
import { type CompiledFirewall, type CompileProblem, compileFirewall, removalText } from './compile.ts';
import { isEnabled, isOn, optionsOf } from './compile-chain.ts';
import type { BridgeFeatures, FirewallNetDevice } from './compile-guest.ts';
import { namedHelpers, usableHelpers } from './connection-helpers.ts';
import { setConnectionLimits } from './connection-limits.ts';
import type { FirewallDocument } from './document.ts';
import { clusterFirewall, guestFirewall, nodeFirewall, readDocument, withLocalNetwork } from './documents.ts';
import { firewallFeatures, prepareMarks } from './kernel-features.ts';
import { nodeFacts } from './node-facts.ts';
import { keepPacketLog, logGroup } from './packet-log.ts';

export interface FirewallHost {
  readonly paths: Pick<DataPaths, 'root' | 'run'>;
  readonly settings: { readonly node: string; readonly port: number };
  readonly store: ConfigStore;
  readonly locks: Locks;
}

type Paths = FirewallHost['paths'];

/** How the last attempt to load the rules went; stands in DATA/run/firewall/state.json. */
export interface FirewallState {
  readonly problems: readonly CompileProblem[];
  /** Nothing could be changed: what nft or the kernel said. */
  readonly failure?: AnyText | undefined;
  /** Why packets are not logged although rules say so. */
  readonly log?: AnyText | undefined;
  /** What the kernel can do; undefined as long as there were no rules to load. */
  readonly features?: BridgeFeatures | undefined;
  /** Seconds since boot at which the kernel got other rules for the last time. */
  readonly loadedAt?: number | undefined;
}

/** Many guests may start at once, each with a transaction of its own. */
const lockPatience = 120_000;

/** Name of the node's nftables tables: nodes that share a network namespace have different ones. */
export function firewallTable(dataDir: string): string {
  return `ryokan_fw_${createHash('sha1').update(dataDir).digest('hex').slice(0, 8)}`;
}

const folder = (paths: Paths) => join(paths.run, 'firewall');
const guestsFolder = (paths: Paths) => join(folder(paths), 'guests');
const netDevicesFile = (paths: Paths, vmid: number) => join(guestsFolder(paths), `${vmid}.json`);
const loadedRulesFile = (paths: Paths) => join(folder(paths), 'ruleset.nft');
const stateFile = (paths: Paths) => join(folder(paths), 'state.json');

/** The rules that the kernel has, as text for `nft -f`. */
export const loadedRules = (paths: Paths): string =>
  readTextIfPresent(loadedRulesFile(paths)) || removalText(firewallTable(paths.root));

/**
 * Protects these network devices of a guest, and no others of it, before their taps carry traffic. Rejects with
 * RyokanError 'failed' when their rules cannot be put in place; the guest's earlier protection stays then.
 */
export function guardGuest(
  host: FirewallHost,
  vmid: number,
  netDevices: readonly FirewallNetDevice[],
): Promise<void> {
  return changeNetDevices(host, vmid, () => netDevices);
}

/**
 * Protects one network device of a guest as well; with undefined instead of a network device it is left alone from now
 * on.
 */
export function guardNetDevice(
  host: FirewallHost,
  vmid: number,
  key: string,
  netDevice: FirewallNetDevice | undefined,
): Promise<void> {
  return changeNetDevices(host, vmid, (netDevices) => [
    ...netDevices.filter((one) => one.key !== key),
    ...(netDevice ? [netDevice] : []),
  ]);
}

/** The network devices of a guest that are protected now. */
export function guardedNetDevices(paths: Paths, vmid: number): FirewallNetDevice[] {
  return JSON.parse(readTextIfPresent(netDevicesFile(paths, vmid)) ?? '[]') as FirewallNetDevice[];
}

/** Forgets a guest's network devices; its chains go with the next change. For clean-ups that have no store. */
export function forgetGuest(paths: Paths, vmid: number): void {
  rmSync(netDevicesFile(paths, vmid), { force: true });
}

/**
 * Puts all rules in place as the documents are now. Lines that were skipped, and failures, stand in `firewallState`.
 * Rejects with RyokanError 'failed' when nothing could be changed.
 */
export async function applyFirewall(host: FirewallHost): Promise<FirewallState> {
  return host.locks.with('firewall', () => load(host, true), { timeout: lockPatience });
}

/** Loads the rules again if they are not those that should be there: others' programs may flush all tables. */
export async function checkFirewall(host: FirewallHost): Promise<void> {
  const table = firewallTable(host.paths.root);
  const present = (await run('nft', ['list', 'tables'])).stdout.includes(` ${table}\n`);
  const expected = readTextIfPresent(loadedRulesFile(host.paths)) ?? '';
  const lost = !present && expected !== '' && expected !== removalText(table);
  await host.locks.with('firewall', () => load(host, lost), { timeout: lockPatience });
}

export function firewallState(paths: Paths): FirewallState {
  return reviveTexts(JSON.parse(readTextIfPresent(stateFile(paths)) ?? '{"problems":[]}')) as FirewallState;
}

async function changeNetDevices(
  host: FirewallHost,
  vmid: number,
  change: (netDevices: readonly FirewallNetDevice[]) => readonly FirewallNetDevice[],
): Promise<void> {
  const { paths, locks } = host;
  const file = netDevicesFile(paths, vmid);
  // Not even a lock for the many guests without a firewall: the file is written by who holds the guest's own.
  const isFree = () => change([]).length === 0 && !existsSync(file) && !hasChains(paths, vmid);
  if (isFree()) return;
  const work = async () => {
    const before = readTextIfPresent(file);
    const netDevices = change(guardedNetDevices(paths, vmid));
    if (isFree()) return;
    await store(file, netDevices.length === 0 ? undefined : JSON.stringify(netDevices));
    try {
      await load(host, netDevices.length > 0);
    } catch (error) {
      await store(file, before);
      throw error;
    }
  };
  await locks.with('firewall', work, { timeout: lockPatience });
}

/** Chains of a guest whose clean-up could not reach the kernel. */
const hasChains = (paths: Paths, vmid: number): boolean =>
  (readTextIfPresent(loadedRulesFile(paths)) ?? '').match(new RegExp(`chain (?:tap|veth)${vmid}i`)) !== null;

async function store(file: string, text: string | undefined): Promise<void> {
  if (text === undefined) return rmSync(file, { force: true });
  mkdirSync(dirname(file), { recursive: true });
  await writeFileAtomic(file, text);
}

/** The caller holds the lock. With `force` the kernel gets the rules even when they are those that it had last. */
async function load(host: FirewallHost, force: boolean): Promise<FirewallState> {
  const { paths } = host;
  let features: BridgeFeatures | undefined;
  let { loadedAt } = firewallState(paths);
  try {
    const cluster = readDocument(host.store, clusterFirewall);
    const loaded = readTextIfPresent(loadedRulesFile(paths)) ?? '';
    const nothing = removalText(firewallTable(paths.root));
    const off = !isEnabled(cluster);
    if (!off) features = await kernelFeatures(host, force);
    const { text, problems } = off
      ? { text: nothing, problems: [] }
      : await compile(host, cluster, features as BridgeFeatures);
    if (!(text === (loaded || nothing) && (!force || text === nothing))) {
      await run('nft', ['-f', '-'], { input: text });
      loadedAt = uptime();
      await store(loadedRulesFile(paths), text);
    }
    const own = off ? {} : optionsOf(readDocument(host.store, nodeFirewall(host.settings.node)));
    const log = await keepPacketLog(host, {
      packets: / log prefix /.test(text),
      connections: isOn(own.log_nf_conntrack, false),
    });
    const limits = await setConnectionLimits(paths.run, own);
    const all = [...problems, ...limits.map((text) => ({ vmid: 0, text }))];
    return await remember(paths, { problems: all, log, features, loadedAt });
  } catch (cause) {
    const reason = cause instanceof ExecError ? cause.stderr.trim().split('\n')[0] : messageOf(cause);
    await remember(paths, { problems: [], failure: reason || messageOf(cause), features, loadedAt });
    throw new RyokanError(
      'failed',
      msg(
        'firewall.notApplied',
      )`The firewall rules could not be applied. The previous rules stay in effect: ${reason ?? ''}`,
      {
        cause,
      },
    );
  }
}

async function remember(paths: Paths, state: FirewallState): Promise<FirewallState> {
  const text = JSON.stringify(state);
  if (readTextIfPresent(stateFile(paths)) !== text) await store(stateFile(paths), text);
  return state;
}

/** The kernel is asked when rules are to be loaded; a mere look rests on what it said before. */
async function kernelFeatures({ paths }: FirewallHost, ask: boolean): Promise<BridgeFeatures> {
  const before = firewallState(paths).features;
  const features = before && !ask ? before : await firewallFeatures();
  if (features.tracking === 'marks') await prepareMarks();
  return features;
}

async function compile(
  host: FirewallHost,
  cluster: FirewallDocument,
  features: BridgeFeatures,
): Promise<CompiledFirewall> {
  const { paths, store: documents, settings } = host;
  const facts = await nodeFacts(host);
  const path = nodeFirewall(settings.node);
  const document = readDocument(documents, path);
  const input = {
    table: firewallTable(paths.root),
    cluster: withLocalNetwork(cluster, facts.localNetworks),
    logGroup: logGroup(paths.root),
    guests: guardedGuests(paths).map(({ vmid, netDevices }) => ({
      vmid,
      netDevices,
      document: readDocument(documents, guestFirewall(vmid)),
    })),
    node: { ...facts, path, document, helpers: await usableHelpers(namedHelpers(optionsOf(document))) },
    ...features,
  };
  return compileFirewall(input);
}

function guardedGuests(paths: Paths): { vmid: number; netDevices: FirewallNetDevice[] }[] {
  if (!existsSync(guestsFolder(paths))) return [];
  return readdirSync(guestsFolder(paths))
    .map((name) => Number(/^(\d+)\.json$/.exec(name)?.[1]))
    .filter((vmid) => Number.isInteger(vmid))
    .sort((a, b) => a - b)
    .map((vmid) => ({ vmid, netDevices: guardedNetDevices(paths, vmid) }));
}
