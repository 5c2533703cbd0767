/** The source type `esxi`: the VMs of a storage of that type. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { presentedFingerprint } from '../../host/net/connector.ts';
import type { VsphereClient } from '../../storage/sources/vmware/client.ts';
import { type InventoryVm, listVms } from '../../storage/sources/vmware/inventory.ts';
import { vmwareConnectionError } from '../../storage/sources/vmware/transport.ts';
import type { ImportSource, SourceGuest, SourceType } from '../assistant/source.ts';
import { describeVm } from './description.ts';
import { EsxiControl, startsAtBoot } from './esxi-control.ts';
import { findEsxiVm, loadEsxiVm } from './esxi-vm.ts';
import { withVlans } from './port-groups.ts';
import { peekDisks, probeDisk, viewOf } from './view.ts';

const guestOf = ({ id, name, power }: InventoryVm): SourceGuest => ({ id, name, power, type: 'qemu' });

export function openEsxiSource(client: VsphereClient, signal: AbortSignal): ImportSource {
  const control = new EsxiControl(client, signal);
  const read = async (id: string) => {
    const entry = await findEsxiVm(client, 'id', id);
    return { entry, vm: await loadEsxiVm(client, entry, signal), isRunning: entry.power !== 'off' };
  };
  // A plan probes each disk after the description. A view always reads the files again.
  let described: Awaited<ReturnType<typeof read>> | undefined;
  return {
    control,
    list: async () => (await listVms(client)).map(guestOf),
    async describe(id) {
      described = await read(id);
      const { entry, vm } = described;
      const description = describeVm(guestOf(entry), vm, (path) => path.slice(0, path.indexOf('/')));
      const config: Record<string, string> = { ...description.config };
      if (entry.isTemplate) config.template = '1';
      else if (startsAtBoot(await control.readAutostart(id))) config.onboot = '1';
      return withVlans(client, { ...description, config }, vm.vmx);
    },
    checkPermissions: (id) => control.checkPermissions(id),
    powerState: (id) => control.powerState(id),
    async probe(id, key) {
      const { vm, isRunning } = described?.entry.id === id ? described : await read(id);
      return probeDisk(vm, key, isRunning);
    },
    async peek(id, keys) {
      const { vm, isRunning } = described?.entry.id === id ? described : await read(id);
      return peekDisks(vm, keys, isRunning);
    },
    async openView(id, request) {
      const { vm, isRunning } = await read(id);
      return viewOf(vm, { ...request, isRunning });
    },
    async releaseView() {},
    async close() {},
  };
}

export const esxiSourceType: SourceType = {
  async open(storage, _settings, { services, signal }) {
    const { vsphere } = await services.storage.driver(storage);
    if (vsphere) return openEsxiSource(vsphere, signal);
    throw new RyokanError(
      'unsupported',
      msg`[vmware.notEsxi] storage '${storage}' does not have the type 'esxi'`,
    );
  },
  identify: async ({ server, port = 443 }, { signal }) => ({
    fingerprint: await presentedFingerprint(server, port, { signal }).catch((error: unknown) => {
      throw vmwareConnectionError(server, error);
    }),
  }),
};
