/** Copies volumes to other nodes of the cluster. */

import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { volumeUpdate } from '@ryokan/api/methods/storage/storage.ts';
import { volumeFetch } from '@ryokan/api/methods/storage/storage-streams.ts';
import { parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { workingAddress } from '../../../cluster/links/working-address.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import type { ClusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { DataPaths } from '../../../host/paths.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { isForNode } from '../../core/config/storage-config.ts';
import { assertNotDeduplicated } from '../local-copy.ts';
import { offerStream } from './node-stream.ts';
import { type StreamServices, sendFormats, sendVolume } from './volume-streams.ts';

export interface NodeCopyServices extends StreamServices {
  readonly store: ConfigStore;
  readonly paths: DataPaths;
  readonly settings: { readonly node: string };
}

export interface NodeCopyRequest {
  /** `source` and `target` are volume IDs. */
  readonly source: string;
  readonly target: string;
  readonly node: string;
}

/** Sends a volume to another node, and waits for the task that creates the copy there. */
export async function copyToNode(
  services: NodeCopyServices,
  { source, target, node }: NodeCopyRequest,
  task: TaskContext,
): Promise<void> {
  const { storage, store, settings } = services;
  const volume = await storage.info(source);
  // Use a format that every storage accepts, because the target storage may be of a different type.
  const format = (await sendFormats(services, volume)).find(
    (candidate) => candidate === 'raw+size' || candidate === 'tar+size',
  );
  if (!format) throw new Error(`'${source}' cannot be sent`);
  const { storage: targetStorage, name } = parseVolumeId(target);
  const wanted = parseVolumeName(name);
  const offer = await offerStream(await workingAddress(store, settings.node, node));
  const refused = new AbortController();
  const signal = AbortSignal.any([task.signal, refused.signal]);
  try {
    const params = {
      volume: name,
      format,
      host: offer.host,
      port: offer.port,
      key: offer.key,
      ...(wanted.kind === 'file' ? {} : { image: wanted.format }),
    };
    const client = clusterClient(services, { signal: task.signal, pollMs: 250 });
    const place = { node, storage: targetStorage };
    const upid = await client.send(node, volumeFetch, { ...place, ...params });
    task.log(msg`[storage.nodeFetches] node '${node}' fetches '${source}': ${upid}`);
    const ended = waitForCopy(client, node, upid, task).catch((error: unknown) => {
      refused.abort(error);
      throw error;
    });
    ended.catch(() => {});
    await offer
      .send((sink) => sendVolume(services, { volid: source, format }, sink, { ...task, signal }), signal)
      // A failure on one side breaks the stream for the other, so either error can be the cause.
      .catch(async (error: unknown) => {
        if (!signal.aborted) task.log(textOf(error));
        if (!task.signal.aborted) await ended;
        throw error;
      });
    await ended;
    if (volume.notes !== undefined)
      await client.send(node, volumeUpdate, { ...place, volume: name, notes: volume.notes });
    task.log(msg`[storage.copiedToNode] created volume '${target}' on node '${node}'`);
  } finally {
    offer.close();
  }
}

/** Rejects if the task on the other node fails, and warns if it ends with warnings. */
export async function waitForCopy(
  client: ClusterClient,
  node: string,
  upid: string,
  task: Pick<TaskContext, 'warn'>,
): Promise<void> {
  const { outcome, status } = await client.waitForTaskEnd(node, upid);
  if (outcome === 'warning')
    task.warn(
      msg`[storage.nodeCopyWarned] the copy on node '${node}' ended with warnings. See the log of its task ${upid}`,
    );
  else if (outcome === 'failed')
    throw new RyokanError(
      'failed',
      msg`[storage.nodeCopyFailed] node '${node}' could not create the copy: ${status}`,
    );
}

/** Throws unless the source volume and the target node exist and that node has the target storage. */
export async function checkCopyToNode(
  { store, storage: manager }: NodeCopyServices,
  copy: NodeCopyRequest,
): Promise<void> {
  await manager.info(copy.source);
  assertNotDeduplicated(copy.source);
  const target = parseVolumeId(copy.target).storage;
  if (readMembers(store)?.nodes[copy.node] === undefined)
    throw new ParameterError({
      target_node: msg`[cluster.noSuchNode] no such node '${copy.node}'`,
    });
  if (!isForNode(manager.config(target), copy.node))
    throw new RyokanError(
      'state',
      msg`[storage.notOnNode] storage '${target}' is not available on node '${copy.node}'`,
    );
}
