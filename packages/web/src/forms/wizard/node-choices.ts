/** Replaces the choices of a draft that its node does not offer, such as after a change of node. */
import { useEffect, useRef } from 'react';
import { type ContentType, useTargetStorages, useVolumes } from '../../api/volumes.ts';

/**
 * Calls `check` once for each selected node, as soon as `isReady`. Later changes of the node's lists must not
 * replace a choice: a file that was just uploaded is not listed yet, and a storage may be inactive for a moment.
 */
function useOncePerNode(node: string, isReady: boolean, check: () => void): void {
  const checkedNode = useRef('');
  useEffect(() => {
    if (!isReady || checkedNode.current === node) return;
    checkedNode.current = node;
    check();
  });
}

/** Calls `clear` if the node does not have the selected volume. A storage that cannot be listed may have it. */
export function useVolumeOfNode(node: string, content: ContentType, volid: string, clear: () => void): void {
  const { volumes, isComplete } = useVolumes(node, content);
  useOncePerNode(node, isComplete, () => {
    if (volid !== '' && !volumes.some((volume) => volume.volid === volid)) clear();
  });
}

/** Calls `update` with a function that returns its argument if the node has that storage, otherwise ''. */
export function useStoragesOfNode(
  node: string,
  content: ContentType,
  update: (ifOffered: (storage: string) => string) => void,
): void {
  const { storages, loaded } = useTargetStorages(node, content);
  useOncePerNode(node, loaded, () =>
    update((storage) => (storages.some((entry) => entry.storage === storage) ? storage : '')),
  );
}
