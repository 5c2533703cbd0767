/**
 * Applies the firewall rules of this node and its running guests.
 *
 * The rules come from the config store. The network devices to protect are listed in
 * DATA/run/firewall/guests/<vmid>.json. A device is added to that file before its tap is created, and removed
 * after the tap is gone. All rules are loaded in one nftables transaction under a node-wide lock, so both the
 * daemon and workers can apply rules. Loaded rules stay in effect while the daemon is down.
 */

import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, msg, reviveTexts } from '@ryokan/api/text.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { uptime } from '../../host/process/procfs.ts';
import { defineStateFile } from '../../host/records/state-file.ts';
import { filteredVnets } from '../sdn/firewall/documents.ts';
import { withAllocatedAddresses, withSdnSets } from '../sdn/ipam/ip-sets.ts';
import {
  type CompiledFirewall,
  type CompileProblem,
  compileFirewall,
  deleteTablesScript,
} from './compile.ts';
import { isEnabled, isOn, optionsOf } from './compile-chain.ts';
import type { BridgeFeatures, FirewallNetDevice } from './compile-guest.ts';
import { namedHelpers, usableHelpers } from './conntrack/connection-helpers.ts';
import { setConnectionLimits } from './conntrack/connection-limits.ts';
import { fillOpenConnections, replacesNodeRules } from './conntrack/open-connections.ts';
import type { FirewallDocument } from './document.ts';
import { clusterFirewall, guestFirewall, nodeFirewall, readDocument, withLocalNetwork } from './documents.ts';
import { firewallFeatures, prepareMarks, prepareVnetFilter } from './kernel-features.ts';
import { type FirewallHost, nodeFacts } from './node-facts.ts';
import { logGroup, syncPacketLogger } from './packet-log.ts';

type Paths = FirewallHost['paths'];

/** Result of the last attempt to load the rules, stored in DATA/run/firewall/state.json. */
export interface FirewallState {
  readonly problems: readonly CompileProblem[];
  /** Error from nft or the kernel if the rules could not be loaded. */
  readonly failure?: AnyText | undefined;
  /** Reason why packet logging is not working, if any rule has logging enabled. */
  readonly log?: AnyText | undefined;
  /** Kernel capabilities. Undefined while there are no rules to load. */
  readonly features?: BridgeFeatures | undefined;
  /** Time at which rules were last loaded into the kernel, in seconds since boot. */
  readonly loadedAt?: number | undefined;
}

/** The timeout is long because many guests may start at once, each with its own transaction. */
const lockTimeoutMs = 120_000;

/**
 * Returns the name of the node's nftables tables. It is unique per data directory, because nodes can share a
 * network namespace.
 */
export function firewallTable(dataDir: string): string {
  return `ryokan_fw_${createHash('sha1').update(dataDir).digest('hex').slice(0, 8)}`;
}

const folder = (paths: Paths) => join(paths.run, 'firewall');
const guestsFolder = (paths: Paths) => join(folder(paths), 'guests');
const netDevicesFile = (paths: Paths, vmid: number) => join(guestsFolder(paths), `${vmid}.json`);
const loadedRulesFile = (paths: Paths) => join(folder(paths), 'ruleset.nft');
const openConnectionsFile = (paths: Paths) => join(folder(paths), 'open-connections.nft');
const stateFile = (paths: Paths) => join(folder(paths), 'state.json');

/** Returns the currently loaded ruleset as a script for `nft -f`. */
export const loadedRules = (paths: Paths): string =>
  readTextIfPresent(loadedRulesFile(paths)) || deleteTablesScript(firewallTable(paths.root));

/**
 * Sets the complete list of a guest's protected network devices. Call this before their taps carry traffic.
 * Rejects with RyokanError 'failed' if the rules cannot be loaded, in which case the previous rules stay in
 * effect.
 */
export function guardGuest(
  host: FirewallHost,
  vmid: number,
  netDevices: readonly FirewallNetDevice[],
): Promise<void> {
  return changeNetDevices(host, vmid, () => netDevices);
}

/**
 * Adds or replaces one protected network device of a guest. Passing undefined as `netDevice` removes its
 * protection.
 */
export function guardNetDevice(
  host: FirewallHost,
  vmid: number,
  key: string,
  netDevice: FirewallNetDevice | undefined,
): Promise<void> {
  return changeNetDevices(host, vmid, (netDevices) => [
    ...netDevices.filter((existing) => existing.key !== key),
    ...(netDevice ? [netDevice] : []),
  ]);
}

const netDevicesRecord = defineStateFile<FirewallNetDevice[], string>({
  path: (path) => path,
  schema: Type.Array(Type.Object({})),
  onDamage: 'refuse',
});

/** Returns a guest's currently protected network devices. */
export function guardedNetDevices(paths: Paths, vmid: number): FirewallNetDevice[] {
  return netDevicesRecord.read(netDevicesFile(paths, vmid)) ?? [];
}

/**
 * Unregisters a guest's network devices, for cleanup code that has no access to the config store. The guest's
 * chains are removed on the next reload.
 */
export function forgetGuest(paths: Paths, vmid: number): void {
  rmSync(netDevicesFile(paths, vmid), { force: true });
}

/**
 * Compiles and loads the rules from the current documents. Skipped lines and failures are available from
 * `firewallState`. Rejects with RyokanError 'failed' if the rules could not be loaded.
 */
export async function applyFirewall(host: FirewallHost): Promise<FirewallState> {
  return host.locks.with('firewall', () => load(host, true), { timeout: lockTimeoutMs });
}

/** Reloads the rules if they are outdated or missing, because other programs may flush all tables. */
export async function checkFirewall(host: FirewallHost): Promise<void> {
  const table = firewallTable(host.paths.root);
  const present = (await run('nft', ['list', 'tables'])).stdout.includes(` ${table}\n`);
  const expected = readTextIfPresent(loadedRulesFile(host.paths)) ?? '';
  const lost = !present && expected !== '' && expected !== deleteTablesScript(table);
  await host.locks.with('firewall', () => load(host, lost), { timeout: lockTimeoutMs });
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
  // Skip the node-wide lock for the common case of a guest without a firewall. This is safe because only the
  // holder of the guest's lock writes the file.
  const isUnprotected = () => change([]).length === 0 && !existsSync(file) && !hasChains(paths, vmid);
  if (isUnprotected()) return;
  const work = async () => {
    const before = readTextIfPresent(file);
    const netDevices = change(guardedNetDevices(paths, vmid));
    if (isUnprotected()) return;
    await store(file, netDevices.length === 0 ? undefined : JSON.stringify(netDevices));
    try {
      await load(host, netDevices.length > 0);
    } catch (error) {
      await store(file, before);
      throw error;
    }
  };
  await locks.with('firewall', work, { timeout: lockTimeoutMs });
}

/**
 * Returns true if the loaded ruleset still has chains for the guest, as happens after a cleanup that did not
 * reload the rules.
 */
const hasChains = (paths: Paths, vmid: number): boolean =>
  (readTextIfPresent(loadedRulesFile(paths)) ?? '').match(new RegExp(`chain (?:tap|veth)${vmid}i`)) !== null;

async function store(file: string, text: string | undefined): Promise<void> {
  if (text === undefined) return rmSync(file, { force: true });
  mkdirSync(dirname(file), { recursive: true });
  await writeFileAtomic(file, text);
}

/**
 * Compiles and loads the rules. The caller must hold the firewall lock. With `force`, loads them even if they
 * are unchanged.
 */
async function load(host: FirewallHost, force: boolean): Promise<FirewallState> {
  const { paths } = host;
  let features: BridgeFeatures | undefined;
  let { loadedAt } = firewallState(paths);
  try {
    const cluster = readDocument(host.store, clusterFirewall);
    const loaded = readTextIfPresent(loadedRulesFile(paths)) ?? '';
    const emptyRuleset = deleteTablesScript(firewallTable(paths.root));
    const off = !isEnabled(cluster);
    if (!off) features = await kernelFeatures(host, force);
    const { text, problems } = off
      ? { text: emptyRuleset, problems: [] }
      : await compile(host, cluster, features as BridgeFeatures);
    if (!(text === (loaded || emptyRuleset) && (!force || text === emptyRuleset))) {
      await loadRuleset(paths, text);
      loadedAt = uptime();
      await store(loadedRulesFile(paths), text);
    }
    const nodeOptions = off ? {} : optionsOf(readDocument(host.store, nodeFirewall(host.settings.node)));
    const log = await syncPacketLogger(host, {
      packets: / log prefix /.test(text),
      connections: isOn(nodeOptions.log_nf_conntrack, false),
    });
    const limits = await setConnectionLimits(paths.run, nodeOptions);
    const all = [...problems, ...limits.map((text) => ({ vmid: 0, text }))];
    return await saveState(paths, { problems: all, log, features, loadedAt });
  } catch (cause) {
    const reason = cause instanceof ExecError ? cause.stderr.trim().split('\n')[0] : messageOf(cause);
    await saveState(paths, { problems: [], failure: reason || messageOf(cause), features, loadedAt });
    throw new RyokanError(
      'failed',
      msg`[firewall.notApplied] the firewall rules could not be applied. The previous rules stay in effect: ${reason ?? ''}`,
      {
        cause,
      },
    );
  }
}

async function loadRuleset(paths: Paths, text: string): Promise<void> {
  const table = firewallTable(paths.root);
  const file = openConnectionsFile(paths);
  const previous = (await replacesNodeRules(table, text)) ? readTextIfPresent(file) : undefined;
  const elements = fillOpenConnections(table, text, previous);
  await run('nft', ['-f', '-'], { input: text + elements });
  if (elements !== previous) await store(file, elements);
}

async function saveState(paths: Paths, state: FirewallState): Promise<FirewallState> {
  const text = JSON.stringify(state);
  if (readTextIfPresent(stateFile(paths)) !== text) await store(stateFile(paths), text);
  return state;
}

/**
 * Returns the kernel's capabilities. The kernel is probed only if `probe` is set or no result is cached, so
 * periodic checks reuse the last result.
 */
async function kernelFeatures({ paths }: FirewallHost, probe: boolean): Promise<BridgeFeatures> {
  const before = firewallState(paths).features;
  const features = before && !probe ? before : await firewallFeatures();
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
  const vnets = filteredVnets(documents);
  const input = {
    table: firewallTable(paths.root),
    cluster: withSdnSets(documents, withLocalNetwork(cluster, facts.localNetworks)),
    vnets,
    matchesBridgeNames: vnets.length > 0 && (await prepareVnetFilter(features)),
    logGroup: logGroup(paths.root),
    guests: guardedGuests(paths).map(({ vmid, netDevices }) => ({
      vmid,
      netDevices: netDevices.map((device) => withAllocatedAddresses(documents, vmid, device)),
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
