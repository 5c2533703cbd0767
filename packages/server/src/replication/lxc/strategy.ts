/** Containers are replicated as snapshot streams of their storage, or else file by file with rsync. */
import { containerVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import type { ReplicationStrategy } from '../strategy.ts';
import { receiveTrees } from './receive.ts';
import { sendTrees } from './send.ts';

export const containerReplication: ReplicationStrategy = {
  volumesIn: (properties) =>
    containerVolumes(properties).map(({ key, value }) => ({
      key,
      volid: value.volume,
      isWanted: value.replicate !== false,
      isWritable: true,
    })),
  send: sendTrees,
  receive: receiveTrees,
};
