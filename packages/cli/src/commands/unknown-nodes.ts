/** Warns of settings that name an unknown node. The API accepts them, because the node may join later. */
import type { ParamValues } from '../arguments.ts';
import type { CliMethod } from '../manifest.ts';
import { isRecord } from '../output/render.ts';
import { printable } from '../output/width.ts';
import type { Session } from '../session.ts';

/** Call after the request has succeeded. `params` are the parameters that are not part of the path. */
export async function warnOfUnknownNodes(
  { api, system, manifest }: Session,
  method: CliMethod,
  params: ParamValues,
): Promise<void> {
  if (method.task || (method.verb !== 'POST' && method.verb !== 'PUT')) return;
  const named = ['node', 'nodes']
    .filter((name) => manifest.defs[method.params[name] ?? -1]?.format?.startsWith('pve-node'))
    .flatMap((name) => String(params[name] ?? '').match(/[^\s,;]+/g) ?? []);
  if (named.length === 0) return;
  // Ignore errors, because the setting has already been saved.
  const { data } = await api.call('GET', '/nodes', {}).catch(() => ({ data: undefined }));
  if (!Array.isArray(data)) return;
  const known = data.filter(isRecord).map(({ node }) => node);
  for (const name of named.filter((node) => !known.includes(node)))
    system.err(`warning: there is no node '${printable(name)}'. Check the name with 'pvesh get /nodes'\n`);
}
