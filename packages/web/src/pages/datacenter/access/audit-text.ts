/** Returns a human-readable description of an audit record, in the form that the task list uses: `VM 100 – Start`. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { auditList } from '@ryokan/api/methods/access/audit.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { type PlainKey, translate } from '../../../i18n/index.ts';
import { describeTask } from '../../../util/task-text.ts';
import { actionWords, fillers, objectWords, parameterWords, properNames } from './audit-words.ts';

type Call = Pick<
  ResultOf<typeof auditList>[number],
  'method' | 'path' | 'route' | 'task-type' | 'params' | 'upid'
>;

export const verbWords = {
  POST: 'audit.do.add',
  PUT: 'audit.do.change',
  DELETE: 'action.remove',
  GET: 'audit.do.view',
} as const satisfies Record<string, PlainKey>;

export const resultKeys = {
  ok: 'audit.result.ok',
  refused: 'audit.result.refused',
  failed: 'audit.result.failed',
} as const;
const tones = { ok: 'good', refused: 'warn', failed: 'bad' } as const;

/** The record of a task is written when the task starts, and the task can still fail. */
export const resultBadge = ({ result, upid }: Pick<ResultOf<typeof auditList>[number], 'result' | 'upid'>) =>
  result === 'ok' && upid
    ? ({ tone: 'info', label: 'audit.result.started' } as const)
    : { tone: tones[result], label: resultKeys[result] };

/** The parameters that name a new object, which has no path yet. */
const nameParams = 'userid groupid roleid poolid id name sid vnet zone subnet iface realm'.split(' ');

const nameByRoute = { '/access/acl': ['path'], '/storage': ['storage'] };

const wordIn = <T>(words: Readonly<Record<string, T>>, part: string): T | undefined =>
  Object.hasOwn(words, part) ? words[part] : undefined;

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Splits a path into its fixed parts and the values of its placeholders. The last value may contain slashes. */
function partsOf({ path, route = path }: Call): { text: string; placeholder?: string }[] {
  const values = path.split('/').filter(Boolean);
  const parts = route.split('/').filter(Boolean);
  return parts.map((part, index) => {
    if (!part.startsWith('{')) return { text: part };
    const value = values.slice(index, index === parts.length - 1 ? undefined : index + 1).join('/');
    return { text: decoded(value), placeholder: part.slice(1, -1) };
  });
}

function actionOf({ method, route, params }: Call, last: string): PlainKey {
  if (route === '/access/acl' && method === 'PUT') return params?.delete ? 'action.remove' : 'audit.do.grant';
  const named = method === 'POST' || method === 'PUT' ? wordIn(actionWords, last) : undefined;
  return named ?? wordIn(verbWords, method) ?? 'audit.do.change';
}

export const hasWord = (part: string): boolean =>
  fillers.has(part) || [objectWords, actionWords, properNames].some((words) => Object.hasOwn(words, part));

export function describeCall(call: Call): { text: string; details: string } {
  if (call.route === undefined) return { text: translate('audit.unknownCall'), details: '' };
  const { params = {}, upid, 'task-type': taskType } = call;
  const all = partsOf(call);
  // A guest is the same guest on any node.
  const parts = all[3]?.placeholder === 'vmid' ? all.slice(2) : all;
  if (taskType) {
    const values = parts.flatMap(({ text, placeholder }) =>
      placeholder && placeholder !== 'node' ? [[placeholder, text] as const] : [],
    );
    const named = { ...params, ...Object.fromEntries(values) };
    const task = upid === undefined ? undefined : parseUpid(upid);
    const id = task?.id ?? String(named.vmid ?? values.at(-1)?.[1] ?? '');
    return { text: describeTask(task?.type ?? taskType, id), details: detailsOf(named, id) };
  }
  const last = parts.at(-1);
  const objects: string[] = [];
  for (const { text, placeholder } of parts) {
    const properName = wordIn(properNames, text);
    const word =
      text === 'snapshot' && call.path.startsWith('/cluster/jobs')
        ? 'audit.of.snapshotJob'
        : wordIn(objectWords, text);
    if (placeholder) objects.push(`${objects.pop() ?? ''} ${text}`.trim());
    else if (word) objects.push(translate(word));
    else if (properName) objects.push(properName);
    // The empty entry keeps a value that follows apart from the previous object.
    else if (!hasWord(text)) objects.push('');
  }
  const isNamed =
    objects.length === 0 || (call.method === 'POST' ? [last] : parts).some((part) => part?.placeholder);
  const keys = wordIn(nameByRoute, call.route ?? '') ?? nameParams;
  const name = isNamed ? '' : String(keys.map((key) => params[key]).find(Boolean) ?? '');
  const action = translate(actionOf(call, last?.placeholder ? '' : (last?.text ?? '')));
  const object = `${objects.filter(Boolean).join(' › ')} ${name}`.trim();
  const subject = object || (call.method === 'GET' ? translate('nav.datacenter') : '');
  return { text: subject ? `${subject} – ${action}` : action, details: detailsOf(params, name) };
}

/** The log has no value for a secret, and only a digest for a confidential one. */
const shownValue = (value: unknown): string =>
  /^digest [0-9a-f]{32} /.test(String(value)) ? '***' : String(value);

const detailsOf = (params: Readonly<Record<string, unknown>>, shown: string): string =>
  Object.entries(params)
    .flatMap(([key, value]) => {
      const word = wordIn(parameterWords, key);
      return word && String(value) !== shown ? `${translate(word)}: ${shownValue(value)}` : [];
    })
    .join(', ');

/** Returns the call as the API received it, one item per line. */
export const rawCall = ({ method, path, params = {} }: Call): string[] => [
  `${method} ${path}`,
  ...Object.entries(params).map(([key, value]) => `${key}: ${shownValue(value)}`),
];
