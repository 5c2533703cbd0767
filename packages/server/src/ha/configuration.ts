/**
 * Reads the HA config from its documents, which use the Proxmox VE formats, and resolves the node of each
 * guest.
 */

import { clusterOptionFields } from '@ryokan/api/schema/cluster-options.ts';
import { propertyStringFields, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { parseSections, type Section, sectionValue } from '../config-store/documents/section-document.ts';
import { isOn, isSet } from './flags.ts';
import { groupsAsRules, parseRules, type Rule } from './rules.ts';
import type { RequestedState, ServiceConfig } from './status.ts';

export const haPaths = {
  resources: catalog.haResources.path(),
  rules: catalog.haRules.path(),
  groups: catalog.haGroups.path(),
  managerStatus: catalog.haManagerStatus.path(),
  commands: catalog.haCommands.path(),
  /** Lists the nodes whose network trials keep HA disarmed, one per line, and `@user` after a user's disarm. */
  networkTrials: catalog.haNetworkTrials.path(),
  /**
   * If this document exists, the cluster may run HA guests even though its nodes are connected by a single
   * network.
   */
  singleLink: catalog.haSingleLink.path(),
} as const;

export interface Scheduling {
  /**
   * Load metric: the number of services (basic), their configured sizes (static) or their measured load
   * (dynamic).
   */
  readonly mode: 'basic' | 'static' | 'dynamic';
  readonly rebalanceOnStart: boolean;
  readonly autoRebalance: boolean;
  /** Imbalance at which guests start to be moved, as a fraction. */
  readonly threshold: number;
  /** Number of rounds for which the imbalance must persist. */
  readonly holdDuration: number;
  /** Minimum relative reduction of the imbalance that a move must achieve, as a fraction. */
  readonly margin: number;
  readonly method: 'bruteforce' | 'topsis';
}

export type ShutdownPolicy = 'conditional' | 'freeze' | 'failover' | 'migrate';

export interface Configuration {
  /** Services by ID, sorted by VMID. */
  readonly services: ReadonlyMap<string, ServiceConfig>;
  /** All rules as configured, including disabled ones. `effectiveRules` removes those that conflict. */
  readonly rules: readonly Rule[];
  readonly scheduling: Scheduling;
  readonly shutdownPolicy: ShutdownPolicy;
  /** Time in seconds that a replicated guest waits for its node after an outage, if configured. */
  readonly coldStartWait?: number;
  /** Seconds for which a replicated guest waits for its failed node, if configured. */
  readonly replicaWait?: number;
}

export const defaultReplicaWaitSeconds = 60;

/** Contents of the config documents. A missing document is undefined. */
export interface Documents {
  readonly resources?: string | undefined;
  readonly rules?: string | undefined;
  readonly groups?: string | undefined;
  /** Values of `crs` and `ha` in datacenter.cfg. */
  readonly crs?: string | undefined;
  readonly ha?: string | undefined;
}

/** Parses the HA config. `nodeOf` returns the node that owns the guest with a given service ID. */
export function readConfiguration(
  documents: Documents,
  nodeOf: (sid: string) => string | undefined,
): Configuration {
  const groups = parseSections(documents.groups ?? '');
  const services = parseSections(documents.resources ?? '').flatMap((section) => {
    const sid = sidOf(section);
    return sid === undefined ? [] : [serviceFrom(section, sid, nodeOf(sid), groups)];
  });
  services.sort((a, b) => vmidOf(a.sid) - vmidOf(b.sid));
  return {
    services: new Map(services.map((service) => [service.sid, service])),
    rules: [...parseRules(documents.rules ?? ''), ...groupsAsRules(groups, services)],
    scheduling: readScheduling(documents.crs),
    shutdownPolicy: readShutdownPolicy(documents.ha),
    coldStartWait: readSeconds('cold-start-wait', documents.ha),
    replicaWait: readSeconds('replica-wait', documents.ha),
  };
}

/** Returns the service ID of a section, or undefined if the section is not a VM or container. */
export const sidOf = ({ type, id }: Section): string | undefined =>
  (type === 'vm' || type === 'ct') && !id.includes(':') ? `${type}:${id}` : undefined;

export const vmidOf = (sid: string): number => Number(sid.slice(sid.indexOf(':') + 1));

function serviceFrom(
  section: Section,
  sid: string,
  node: string | undefined,
  groups: readonly Section[],
): ServiceConfig {
  const value = (key: string) => sectionValue(section, key);
  const count = (key: string) => {
    const number = Number.parseInt(value(key) ?? '', 10);
    return Number.isNaN(number) || number < 0 ? 1 : number;
  };
  const [group, comment] = [value('group'), value('comment')];
  const hasNoFailback = groups.some((candidate) => candidate.id === group && isSet(candidate, 'nofailback'));
  return {
    sid,
    state: requestedState(value('state')),
    node,
    failback: isOn(value('failback') ?? (hasNoFailback ? '0' : '1')),
    maxRestart: count('max_restart'),
    maxRelocate: count('max_relocate'),
    autoRebalance: isOn(value('auto-rebalance') ?? '1'),
    ...(group === undefined ? {} : { group }),
    ...(comment === undefined ? {} : { comment }),
  };
}

export function requestedState(text: string | undefined): RequestedState {
  return text === 'stopped' || text === 'disabled' || text === 'ignored' ? text : 'started';
}

export function readScheduling(text: string | undefined): Scheduling {
  const fields = propertyStringFields(clusterOptionFields.crs);
  // An invalid item keeps its default, so that a typo does not stop HA. config-files/health.ts reports it.
  const items = (text ?? '').split(',').map((item) => fields && readPropertyString(fields, item).value);
  return schedulingOf(Object.assign({}, ...items));
}

/** Builds the scheduling options from the keys of `crs`. Percentages may also be given as fractions. */
export function schedulingOf(given: Readonly<Record<string, unknown>>): Scheduling {
  const fraction = (key: string, fallback: number) => {
    const number = Number(given[key] ?? fallback);
    return number < 1 ? number : number / 100;
  };
  const has = (key: string) => given[key] === true || isOn(String(given[key] ?? '0'));
  const { ha } = given;
  return {
    mode: ha === 'static' || ha === 'dynamic' ? ha : 'basic',
    rebalanceOnStart: has('ha-rebalance-on-start'),
    autoRebalance: has('ha-auto-rebalance'),
    threshold: fraction('ha-auto-rebalance-threshold', 30),
    holdDuration: Number(given['ha-auto-rebalance-hold-duration'] ?? 3),
    margin: fraction('ha-auto-rebalance-margin', 10),
    method: given['ha-auto-rebalance-method'] === 'topsis' ? 'topsis' : 'bruteforce',
  };
}

function readSeconds(key: string, text = ''): number | undefined {
  const seconds = new RegExp(`(?:^|[, ])${key}=(\\d+)`).exec(text)?.[1];
  return seconds === undefined ? undefined : Number(seconds);
}

export function readShutdownPolicy(text: string | undefined): ShutdownPolicy {
  const policy = /(?:^|,)\s*(?:shutdown_policy=)?(\w+)(?![\w=-])/.exec(text ?? '')?.[1];
  return policy === 'freeze' || policy === 'failover' || policy === 'migrate' ? policy : 'conditional';
}
