/**
 * Entry point of the helper process that performs file operations on one network storage, so that the daemon
 * or a worker never blocks on an unreachable server. It takes the storage as a `dir` definition and exits
 * with its parent.
 */
import { RemoteCalls } from '../host/ipc/remote-calls.ts';
import { surviveLeakedFiles } from '../host/unexpected-errors.ts';
import { type NodeFolders, OwnFileSystem } from '../storage/core/activation/own-file-system.ts';
import type { StorageConfig } from '../storage/core/driver.ts';
import { createDirDriver } from '../storage/drivers/dir/dir.ts';
import { DirLayout } from '../storage/drivers/dir/dir-layout.ts';
import { remoteLayerMethods, remoteMethods } from '../storage/drivers/network/network-process.ts';

surviveLeakedFiles();

const config = JSON.parse(process.argv[2] ?? '') as StorageConfig;
const node = JSON.parse(process.argv[3] ?? '{}') as NodeFolders;
const driver = createDirDriver(config, { node });
const layout = new DirLayout(config.properties.path ?? '', config.properties['content-dirs']);
const fileSystem = new OwnFileSystem(config, layout, node);
type Work = (...args: unknown[]) => Promise<unknown>;

/**
 * Checks the mount before every call. Without the mount, the path would be a directory on the node's local
 * disk.
 */
const mounted =
  (work: Work): Work =>
  async (...args) => {
    await fileSystem.assertPresent();
    return work(...args);
  };

const methods = remoteMethods
  .filter((name) => driver[name])
  .map((name) => [name, mounted((driver[name] as Work).bind(driver))]);
const { layers } = driver;
const layerMethods = layers
  ? remoteLayerMethods.map((name) => [`layers.${name}`, mounted((layers[name] as Work).bind(layers))])
  : [];

new RemoteCalls(process, Object.fromEntries([...methods, ...layerMethods]) as Record<string, Work>);
process.on('disconnect', () => process.exit());
