/** The configuration of HA, read from its documents in the public formats, and where each guest is. */
import { clusterOptionFields } from '@ryokan/api/schema/cluster-options.ts';
import { parsePropertyString, propertyStringFields } from '@ryokan/api/schema/property-string.ts';
import { parseSections, type Section, sectionValue } from '../config-store/documents/section-document.ts';
import { groupsAsRules, isSet, parseRules, type Rule } from './rules.ts';

export const haPaths = {
  resources: 'ha/resources.cfg',
  rules: 'ha/rules.cfg',
  groups: 'ha/groups.cfg',
  managerStatus: 'ha/manager_status',
  commands: 'ha/crm_commands',
  /** Present: the cluster may run HA guests although its nodes have one network. */
  singleLink: 'ha/single-link',
} as const;

/** What a user wants of a service. 'enabled' is an old spelling of started. */
export type RequestedState = 'started' | 'stopped' | 'disabled' | 'ignored';

export interface ServiceConfig {
  readonly sid: string;
  readonly state: RequestedState;
  /** The node that its guest belongs to. Undefined: there is no such guest. */
  readonly node: string | undefined;
  /** Returns to a preferred node when that is available again. */
  readonly failback: boolean;
  /** Starts on the same node after a failed one, before it is relocated. */
  readonly maxRestart: number;
  /** Other nodes to try before it gets the state error. */
  readonly maxRelocate: number;
  /** May be moved to even out the load. */
  readonly autoRebalance: boolean;
  readonly group?: string;
  readonly comment?: string;
}

export interface Scheduling {
  /** basic: number of services; static: configured sizes; dynamic: measured load. */
  readonly mode: 'basic' | 'static' | 'dynamic';
  readonly rebalanceOnStart: boolean;
  readonly autoRebalance: boolean;
  /** Imbalance, as a fraction, from which on guests are moved. */
  readonly threshold: number;
  /** Rounds for which the imbalance has to last. */
  readonly holdDuration: number;
  /** Part of the imbalance, as a fraction, by which a move has to reduce it. */
  readonly margin: number;
  readonly method: 'bruteforce' | 'topsis';
}

export type ShutdownPolicy = 'conditional' | 'freeze' | 'failover' | 'migrate';

export interface Configuration {
  /** By service ID, in the order of their VMIDs. */
  readonly services: ReadonlyMap<string, ServiceConfig>;
  /** As written, the disabled ones too; `effectiveRules` leaves out what contradicts itself. */
  readonly rules: readonly Rule[];
  readonly scheduling: Scheduling;
  readonly shutdownPolicy: ShutdownPolicy;
}

/** Texts of the documents; undefined for those that do not exist. */
export interface Documents {
  readonly resources?: string | undefined;
  readonly rules?: string | undefined;
  readonly groups?: string | undefined;
  /** Values of `crs` and `ha` in datacenter.cfg. */
  readonly crs?: string | undefined;
  readonly ha?: string | undefined;
}

/** `nodeOf`: the node that the guest of a service ID belongs to. */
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
    services: new Map(services.map((one) => [one.sid, one])),
    rules: [...parseRules(documents.rules ?? ''), ...groupsAsRules(groups, services)],
    scheduling: readScheduling(documents.crs),
    shutdownPolicy: readShutdownPolicy(documents.ha),
  };
}

/** Undefined for sections of another kind. */
export const sidOf = ({ type, id }: Section): string | undefined =>
  type === 'vm' || type === 'ct' ? `${type}:${id}` : undefined;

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
  const staysAway = groups.some((one) => one.id === group && isSet(one, 'nofailback'));
  return {
    sid,
    state: requestedState(value('state')),
    node,
    failback: isOn(value('failback') ?? (staysAway ? '0' : '1')),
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

export const isOn = (text: string): boolean => /^(1|on|yes|true)$/i.test(text);

export function readScheduling(text: string | undefined): Scheduling {
  const fields = propertyStringFields(clusterOptionFields.crs);
  const given = (fields && text ? parsePropertyString(fields, text) : {}) as Readonly<
    Record<string, unknown>
  >;
  return schedulingOf(given);
}

/** From the keys of `crs`; percentages may also be given as fractions. */
export function schedulingOf(given: Readonly<Record<string, unknown>>): Scheduling {
  const fraction = (key: string, otherwise: number) => {
    const number = Number(given[key] ?? otherwise);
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

export function readShutdownPolicy(text: string | undefined): ShutdownPolicy {
  const policy = /(?:^|,)\s*(?:shutdown_policy=)?(\w+)/.exec(text ?? '')?.[1];
  return policy === 'freeze' || policy === 'failover' || policy === 'migrate' ? policy : 'conditional';
}
