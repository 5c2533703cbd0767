/** Provides what scripts for Proxmox VE expect to find on the host. */
import type { DaemonServices } from '../api/daemon-services.ts';
import { writeOnlineNodes } from '../config-files/host-views.ts';
import { every } from '../host/every.ts';
import { linkStorageFolder, setDefaultLxcPath, standardStorageFolder } from '../host/standard-paths.ts';
import { isWithin } from '../storage/core/config/relative-paths.ts';
import type { Stop } from './background-service.ts';

const onlinePollIntervalMs = 1000;

export function provideHostInterface({ paths, storage, peers, membership, log }: DaemonServices): Stop {
  // A read-only /etc or a full disk is no reason to leave the node stopped.
  const attempt = (work: () => void) => {
    try {
      work();
    } catch (error) {
      log.warn({ err: error }, 'a path that scripts for Proxmox VE use could not be provided');
    }
  };
  attempt(() => {
    const folders = storage.configs().flatMap(({ properties }) => properties.path ?? []);
    // A storage with that path would otherwise show the volumes of `local` as its own.
    const isDefined = folders.some((path) => isWithin(path, standardStorageFolder));
    if (folders.includes(paths.storage) && !isDefined) linkStorageFolder(paths);
  });
  attempt(() => setDefaultLxcPath(paths));
  let written: string | undefined;
  const update = () => {
    const online = Object.keys(membership.members?.nodes ?? {}).filter((node) => peers.isOnline(node));
    if (written === online.join()) return;
    written = online.join();
    writeOnlineNodes(paths, online);
  };
  attempt(update);
  return every('the list of online nodes', onlinePollIntervalMs, () => attempt(update)).stop;
}
