/** Tells a user at a terminal what the node says that a request would destroy or disrupt. */
import {
  type Consequence,
  type ConsequenceAction,
  type ConsequenceReport,
  groupConsequences,
  isSurprising,
} from '@ryokan/api/dry-run/consequences.ts';
import type { Verb } from '@ryokan/api/method.ts';
import type { ParamValues } from '../../arguments.ts';
import { LocalError } from '../../errors.ts';
import type { CliMethod } from '../../manifest.ts';
import { cell } from '../../output/render.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';

const titles: Readonly<Record<ConsequenceAction, string>> = {
  delete: 'Will be deleted:',
  overwrite: 'Will be overwritten:',
  break: 'Will stop working:',
  pause: 'Will be paused:',
  trash: 'Will be moved to the trash:',
};

export async function dryRun({ api }: Session, verb: Verb, path: string, params: ParamValues) {
  const { data } = await api.call(verb, path, { ...params, 'dry-run': '1' });
  return { blocked: [], ...(data as Partial<ConsequenceReport>) };
}

function lineOf({ name, ctime, size, seconds, detail }: Consequence): string {
  const facts = [
    ctime && cell(ctime, { name: 'ctime', renderer: 'timestamp' }, true),
    size && cell(size, { name: 'size', renderer: 'bytes' }, true),
    seconds && `about ${Math.ceil(seconds)} s`,
    detail,
  ];
  return `  ${printable([name, ...facts].filter(Boolean).join(', '))}\n`;
}

export function printConsequences({ system }: Session, reports: readonly ConsequenceReport[]): void {
  const isRefused = reports.some(({ blocked }) => blocked.length > 0);
  for (const { action, items, unnamed } of groupConsequences(reports)) {
    const title = isRefused && action === 'break' ? 'These depend on it:' : titles[action];
    const others = unnamed > 0 ? `  ${unnamed} more that you may not see\n` : '';
    system.err(`${title}\n${items.map(lineOf).join('')}${others}`);
  }
}

type Target = Pick<CliMethod, 'verb' | 'path' | 'params'>;

const mayDestroy = ({ verb, path, params: declared }: Target, params: ParamValues): boolean =>
  verb !== 'GET' &&
  // A method with its own `dry-run` would start a task.
  !('dry-run' in declared || 'dry-run' in params) &&
  (verb === 'DELETE' ||
    /\/(?:rollback|snapshot|clone|unlink|migrate|template|restore[\w-]*)$/.test(path) ||
    (verb === 'PUT' && 'content' in params) ||
    // Backup jobs select guests by their tags and pools.
    (path.endsWith('/config') && 'tags' in params) ||
    'allow-move' in params ||
    (path === '/nodes/{node}/status' && params.command === 'reboot') ||
    ['force', 'delete', 'disable'].some((name) => name in params));

/**
 * Lists the consequences, and asks if they go beyond what the command names. Without a terminal, it sends no request
 * and prints nothing, so scripts are not affected.
 */
export async function confirmConsequences(
  session: Session,
  method: Target,
  path: string,
  params: ParamValues,
): Promise<void> {
  const { askLine, stdoutIsTerminal } = session.system;
  if (!askLine || !stdoutIsTerminal || !mayDestroy(method, params)) return;
  // An error is reported by the request that follows.
  const report = await dryRun(session, method.verb, path, params).catch(() => undefined);
  if (!report?.consequences) return;
  const asks = report.blocked.length === 0 && isSurprising(groupConsequences([report]));
  if (asks || !session.output.quiet) printConsequences(session, [report]);
  if (asks && !/^y(es)?$/i.test((await askLine('Continue (yes/no)? ')).trim().normalize('NFKC')))
    throw new LocalError('nothing was changed');
}
