/** Converts the rows of the SDN lists to form values and requests. */
import type { Method } from '@ryokan/api/method.ts';
import type { Inputs } from '../../../forms/core/edit-request.ts';

export const pick = (values: Inputs, names: readonly string[]): Inputs =>
  Object.fromEntries(Object.entries(values).filter(([name]) => names.includes(name)));

/** Drops the values for which the method has no parameter. */
export const acceptedBy = (method: Method, values: Inputs): Inputs =>
  pick(values, Object.keys(method.params.properties));

/** Unlike the parser of the API, this accepts incomplete input. */
export const parseEntry = (text: string): Inputs =>
  Object.fromEntries([...text.matchAll(/([^,=]+)=([^,]*)/g)].map(([, key = '', value]) => [key, value]));

export const formatEntry = (values: Inputs): string =>
  Object.entries(values)
    .filter(([, value]) => value !== '')
    .map(([key, value]) => `${key}=${String(value).replaceAll(',', ';')}`)
    .join(',');

/** Returns the object as it will be after an apply, with its values in the form in which the API accepts them. */
export function withPendingValues(row: Inputs): Inputs {
  const values: Record<string, unknown> = { ...row };
  for (const [key, value] of Object.entries((row.pending ?? {}) as Inputs))
    values[key] = value === 'deleted' && key in row ? undefined : value;
  const ranges = values['dhcp-range'];
  return Array.isArray(ranges) ? { ...values, 'dhcp-range': ranges.map(formatEntry) } : values;
}

export const rowsIn = (data: unknown): Inputs[] => (Array.isArray(data) ? data.map(withPendingValues) : []);

export const cellText = (value: unknown): string => [value ?? ''].flat().join(', ');
