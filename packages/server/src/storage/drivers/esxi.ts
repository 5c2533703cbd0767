/** Driver for the `esxi` storage type, which offers the VMs of ESXi or vCenter for import. It never writes. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { vmwareFileFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { isOn } from '../core/config/storage-config.ts';
import type { DriverHost, StorageCapabilities, StorageConfig, StorageDriver } from '../core/driver.ts';
import { VsphereClient } from '../sources/vmware/client.ts';
import { datastoreFiles } from '../sources/vmware/datastore-files.ts';
import { missingFile } from '../sources/vmware/files.ts';
import { listVms, locateVolume, volumeNameOf } from '../sources/vmware/inventory.ts';
import { resolveChain } from '../sources/vmware/vmdk-chain.ts';
import { StatusCache } from './status-cache.ts';

const capabilities: StorageCapabilities = {
  content: ['import'],
  imageFormats: [],
  flatNames: false,
  localPath: false,
  shared: true,
  snapshot: [],
  liveSnapshot: 'storage',
  rollbackToNewestOnly: false,
  linkedClone: [],
  snapshotClone: [],
  independentClones: [],
  resize: false,
  directIo: false,
  thin: false,
  incrementalSend: false,
  attributes: [],
};

export function createEsxiDriver({ storage, properties }: StorageConfig, host: DriverHost): StorageDriver {
  const { server = '', port = 443, username = '', fingerprint } = properties;
  const skipVerification = fingerprint === undefined && isOn(properties['skip-cert-verification']);
  const password = host.secret('password') ?? '';
  const login = { server, port: Number(port), fingerprint, skipVerification, username, password };
  const revision = host.secretsRevision?.() ?? 0;
  const client = new VsphereClient(login, { folder: host.stateFolder ?? host.runFolder, revision });
  // Every node polls the status. If that logged in, an outdated password would lock the account.
  const reachability = new StatusCache(() => client.ping(), {
    ttlMs: 30_000,
    failureTtlMs: 10_000,
    timeoutMs: 2000,
  });
  const refuse = (): never => {
    throw new RyokanError(
      'unsupported',
      msg`[vmware.onlyImport] storage '${storage}' can only be used to import VMs`,
    );
  };
  const reject = async () => refuse();
  return {
    capabilities,
    vsphere: client,
    async activate() {},
    async deactivate() {},
    async checkCredentials() {
      await reachability.refresh();
      await client.checkLogin();
    },
    async status() {
      await reachability.get();
      return { total: 0, used: 0, available: 0, active: true };
    },
    async list({ content = 'import', vmid } = {}) {
      if (content !== 'import' || vmid !== undefined) return [];
      const names = (await listVms(client))
        .map(volumeNameOf)
        .filter((name) => vmwareFileFormat(name) === 'vmx');
      return names.sort().map((name) => ({ name, content, format: 'vmx' as const, size: 0, used: 0 }));
    },
    async info(name) {
      const format = vmwareFileFormat(name);
      if (format === undefined) throw missingFile(name);
      const { datacenter, path } = await locateVolume(client, name);
      const files = datastoreFiles(client, datacenter);
      const { size } = format === 'vmdk' ? await resolveChain(files, path) : await files.open(path);
      return { name, content: 'import', format, size, used: 0 };
    },
    path: refuse,
    blockSource: refuse,
    stagingFolder: reject,
    allocate: reject,
    remove: reject,
    resize: reject,
    rename: reject,
    makeBase: reject,
    linkedClone: reject,
    adopt: reject,
    setAttributes: reject,
    snapshotCreate: reject,
    snapshotDelete: reject,
    snapshotRollback: reject,
    snapshotList: reject,
    snapshotSource: reject,
  };
}
