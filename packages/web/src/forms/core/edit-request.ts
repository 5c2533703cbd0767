/** Converts the input of a form to the parameters of an API method, according to the method's schema. */
import type { Method } from '@ryokan/api/method.ts';

export type Inputs = Readonly<Record<string, unknown>>;

const schemaOf = ({ params }: Method, name: string) =>
  params.properties[name] as { readonly type?: string; readonly secret?: boolean } | undefined;

/** Returns the value in the type of its parameter, or undefined if it is empty. */
function parsed(method: Method, name: string, input: unknown): unknown {
  const { type, secret } = schemaOf(method, name) ?? {};
  const value = typeof input === 'string' && !secret ? input.trim() : input;
  if (value === '' || (Array.isArray(value) && value.length === 0)) return undefined;
  if (type === 'boolean') return Number(value) === 1;
  // Text that is not a number is sent as it is, so that the server's error quotes it.
  const isNumber = (type === 'integer' || type === 'number') && !Number.isNaN(Number(value));
  return isNumber ? Number(value) : value;
}

export function parametersOf(method: Method, inputs: Inputs): object {
  const entries = Object.entries(inputs).map(([name, input]) => [name, parsed(method, name, input ?? '')]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** Returns the parameters that apply `edits` to `saved` and leave its other options alone. */
export function updateOf(method: Method, saved: Inputs, defaults: Inputs, edits: Inputs): object {
  const update: Record<string, unknown> = {};
  const cleared: string[] = [];
  for (const [name, input] of Object.entries(edits)) {
    if (input === undefined) continue;
    const value = parsed(method, name, input);
    // A checkbox shows an unset flag as off. The text '0' differs from it, because the default may be on.
    const unset = typeof input === 'string' ? '' : undefined;
    const before = parsed(method, name, saved[name] ?? defaults[name] ?? unset);
    if (value === undefined) {
      if (parsed(method, name, saved[name] ?? '') !== undefined) cleared.push(name);
    } else if (JSON.stringify(value) !== JSON.stringify(before)) update[name] = value;
  }
  const deleteType = schemaOf(method, 'delete')?.type;
  if (deleteType !== 'string' && deleteType !== 'array') for (const name of cleared) update[name] = '';
  else if (cleared.length > 0) update.delete = deleteType === 'array' ? cleared : cleared.join(',');
  if (schemaOf(method, 'digest') && saved.digest) update.digest = saved.digest;
  return update;
}
