/** The daemon's entry points to address-sync.ts, which is loaded only once an SDN configuration has been applied. */
import { catalog } from '../../config-store/catalog/catalog.ts';
import { parseGuestPath } from '../../guests/core/guest-store.ts';
import { every } from '../../host/every.ts';
import type { HealthCheck } from '../../host/health-check.ts';
import { readRunningConfig } from '../../network/sdn/config/documents.ts';
import type { Services } from '../../node/services.ts';
import { onceSdnIsUsed } from './service.ts';

const retryIntervalMs = 60_000;
const usesSdn = (store: Services['store']) => store.get(catalog.sdnRunning.path()) !== undefined;

export const watchAddresses = (services: Services): (() => Promise<void>) =>
  onceSdnIsUsed(services, () => startSync(services));

function startSync({ store, settings, log }: Services): () => Promise<void> {
  let hasExternalIpam = false;
  const sync = async (signal: AbortSignal) => {
    if (readRunningConfig(store).version === 0) return;
    hasExternalIpam = readRunningConfig(store).zones.some(({ ipam = 'pve' }) => ipam !== 'pve');
    await (await import('./address-sync.ts')).syncAddresses(store, settings.node, signal);
  };
  const round = every('the update of SDN addresses', retryIntervalMs, sync, {
    immediately: true,
    log,
    level: 'warn',
  });
  const stops = [
    ...[catalog.sdnRunning, catalog.sdnAllocations, catalog.sdnIpams, catalog.sdnDns].map(({ prefix }) =>
      store.watch(prefix, round.trigger),
    ),
    store.watch(`nodes/${settings.node}/`, (changes) => {
      if (hasExternalIpam && changes.some(({ path }) => parseGuestPath(path))) round.trigger();
    }),
  ];
  return () => {
    for (const stop of stops) stop();
    return round.stop();
  };
}

export const sdnAddressCheck = (store: Services['store']): HealthCheck => ({
  id: 'sdn-addresses',
  scope: 'cluster',
  run: async () => (usesSdn(store) ? [...(await import('./address-sync.ts')).addressFindings(store)] : []),
});
