/** The daemon's entry points to SDN. They load the rest only on a node whose cluster has applied a configuration. */
import { existsSync } from 'node:fs';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { every } from '../../host/every.ts';
import type { HealthCheck } from '../../host/health-check.ts';
import { readRunningConfig } from '../../network/sdn/config/documents.ts';
import { appliedFile } from '../../network/sdn/runtime/applied.ts';
import type { Services } from '../../node/services.ts';
import type { ResourceTable } from '../../status/resources.ts';
import type { SdnAgent } from './agent.ts';

const checkIntervalMs = 15_000;
const probeIntervalMs = 5 * 60_000;

const agents = new WeakMap<Services['store'], Promise<SdnAgent>>();

export function sdnAgent(services: Services): Promise<SdnAgent> {
  const agent =
    agents.get(services.store) ?? import('./agent.ts').then((module) => new module.SdnAgent(services));
  agents.set(services.store, agent);
  return agent;
}

const runningRevision = ({ store }: Services) => store.get(catalog.sdnRunning.path())?.revision;
const hasApplied = ({ paths }: Services) => existsSync(appliedFile.path(paths.root));
const usesSdn = (services: Services) => runningRevision(services) !== undefined || hasApplied(services);

type Stop = () => Promise<void>;

/** Calls `start` as soon as the node uses SDN, so that other nodes run no timer for it. `isNew` is false at startup. */
export function onceSdnIsUsed(services: Services, start: (isNew: boolean) => Stop): Stop {
  let stop = usesSdn(services) ? start(false) : undefined;
  const unwatch = services.store.watch(catalog.sdnRunning.prefix, () => {
    if (usesSdn(services)) stop ??= start(true);
  });
  return async () => {
    unwatch();
    await stop?.();
  };
}

export async function nodeZones(services: Services) {
  const { store, settings, paths } = services;
  const { zoneStatuses } = await import('../../network/sdn/runtime/zone-status.ts');
  return zoneStatuses(readRunningConfig(store), settings.node, paths.root);
}

/** Resolves once the applied state is restored, so that guests start with their rules and DHCP servers in place. */
export async function watchSdn(services: Services, resources: ResourceTable): Promise<Stop> {
  await restoreState(services);
  return onceSdnIsUsed(services, (isNew) => startRounds(services, resources, isNew));
}

const restoreState = async (services: Services) =>
  hasApplied(services) && (await sdnAgent(services)).restore();

function startRounds(services: Services, resources: ResourceTable, isNew: boolean): Stop {
  const catchUp = async (signal: AbortSignal) =>
    usesSdn(services) && (await sdnAgent(services)).catchUp(signal);
  const { store, log } = services;
  const publish = async () => usesSdn(services) && resources.setZones(await nodeZones(services));
  const shareAddresses = async () =>
    usesSdn(services) && (await import('./host-addresses.ts')).publishHostAddresses(services);
  const recordConflicts = async () =>
    usesSdn(services) &&
    (await import('../../network/sdn/runtime/name-conflicts.ts')).recordNameConflicts(services);
  const conflicts = every('the check for bridges named like VNets', checkIntervalMs, recordConflicts, {
    log,
    immediately: true,
  });
  const restoring = every('the restoring of the SDN state', checkIntervalMs, () => restoreState(services));
  const reserve = async () => hasApplied(services) && (await sdnAgent(services)).updateReservations();
  const reserving = every('the update of the DHCP reservations', probeIntervalMs, reserve);
  const followers = [
    every('the catch-up with the SDN configuration', checkIntervalMs, catchUp, { immediately: isNew }),
    every('the sharing of the host addresses', checkIntervalMs, shareAddresses, { log, immediately: isNew }),
    every('the status of the SDN zones', checkIntervalMs, publish, { log, immediately: true }),
  ];
  // An apply and a catch-up restore the state themselves, and a pending change affects no node.
  const triggers = [
    [catalog.sdnVnets, [conflicts]],
    [catalog.sdnRunning, [conflicts, ...followers]],
    [catalog.sdnAllocations, [reserving]],
    [catalog.sdnHostAddresses, [restoring, ...followers]],
  ] as const;
  const unwatches = triggers.map(([{ prefix }, rounds]) =>
    store.watch(prefix, () => {
      for (const round of rounds) round.trigger();
    }),
  );
  return async () => {
    for (const unwatch of unwatches) unwatch();
    await Promise.all([conflicts, restoring, reserving, ...followers].map((round) => round.stop()));
  };
}

export const sdnChecks = (services: Services): HealthCheck[] => [
  {
    id: 'sdn',
    run: async () =>
      usesSdn(services) ? (await import('./status.ts')).nodeFindings(services, await sdnAgent(services)) : [],
  },
  {
    id: 'sdn-frr',
    intervalMs: 60_000,
    run: async () => (hasApplied(services) ? (await import('./status.ts')).frrFindings(services) : []),
  },
  {
    id: 'sdn-probe',
    scope: 'cluster',
    intervalMs: probeIntervalMs,
    inputs: () => String(runningRevision(services)),
    run: async () => (usesSdn(services) ? (await import('./probe.ts')).probeFindings(services) : []),
  },
];
