/**
 * Entry point of the FUSE server that exposes the config as files: `node config-files.js DATA FOLDER`. It
 * talks to the kernel directly through /dev/fuse, without a library. The daemon starts it but never reads the
 * mount itself. The mount is removed when the daemon exits.
 */
import { clusterTls } from '../cluster/pki/cluster-certificates.ts';
import { quorumLoss } from '../cluster/quorum.ts';
import { ConfigTree } from '../config-files/config-tree.ts';
import { FileSystem } from '../config-files/file-system.ts';
import { mountFuse, serveFuse, unmountFuse } from '../config-files/fuse-mount.ts';
import { hostViews } from '../config-files/host-views.ts';
import { refusedEditRecorder } from '../config-files/refused-edits.ts';
import { openConfigStore } from '../config-store/config-store.ts';
import { withGuestHooks } from '../guests/transaction-hooks.ts';
import { readSettings } from '../host/node-settings.ts';
import { dataPaths } from '../host/paths.ts';
import { defaultStorageConfig, storageConfigPath } from '../storage/core/config/storage-config.ts';

const [, , data = '', folder = ''] = process.argv;
process.title = 'ryokan-config-files';
const paths = dataPaths(data);
const refusal = () => quorumLoss(paths);
const { node } = readSettings(paths);
const store = openConfigStore(paths.configDb, { node, tls: () => clusterTls(paths), refusal });
const defaults = { [storageConfigPath]: defaultStorageConfig(paths) };
const views = hostViews(store, node, paths);
const files = new FileSystem(
  new ConfigTree(withGuestHooks(store), node, refusal, defaults, views, refusedEditRecorder(paths.run)),
);

const mount = mountFuse(folder);
if ('failure' in mount) {
  process.stderr.write(`${folder} cannot be mounted: ${mount.failure}\n`);
  process.exit(1);
}

const end = (): never => {
  unmountFuse(folder);
  process.exit(0);
};
process.stdin.on('end', end).on('error', end).resume();
process.on('SIGTERM', end);
process.on('SIGINT', () => {});
serveFuse(mount.device, files, end);
process.stdout.on('error', () => {}).write('mounted\n');
