/** Handlers for this node's options. */
import { nodeConfigGet, nodeConfigSet } from '@ryokan/api/methods/node/node-options.ts';
import { assertValidAcmeChange } from '../../../certificates/acme/node-config.ts';
import { nodeOptionsPath } from '../../../config-store/documents/datacenter-options.ts';
import { changeOptions, readOptions } from '../../../config-store/documents/options-document.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function nodeOptionHandlers(table: HandlerTable, { settings, store }: DaemonServices): void {
  const path = nodeOptionsPath(settings.node);
  table.on(nodeConfigGet, ({ property }) => {
    const { options, digest } = readOptions(store, path);
    const typed = Object.entries(options).map(([key, text]) => [
      key,
      /^\d+$/.test(text) && key !== 'description' ? Number(text) : text,
    ]);
    const wanted =
      property === undefined || property === 'all' ? typed : typed.filter(([key]) => key === property);
    return { ...Object.fromEntries(wanted), digest };
  });
  table.on(nodeConfigSet, async ({ node: _, delete: removed, digest, ...set }, call) => {
    // A NUT server can shut down every node.
    if (set.ups !== undefined) call.authorize('/nodes', ['Sys.PowerMgmt']);
    assertValidAcmeChange(store, settings.node, { set, delete: removed });
    await changeOptions(store, path, { set, delete: removed, digest }, call.user);
    return null;
  });
}
