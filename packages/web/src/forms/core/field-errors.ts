/** Assigns the errors of a rejected call to the fields that caused them. */
import { ApiError } from '@ryokan/api/client.ts';
import { type AnyText, Text } from '@ryokan/api/text.ts';

/** A field that the form currently shows. */
export interface ShownField {
  readonly id: string;
  /** API parameters, members of property strings and message IDs that belong to the field. */
  readonly names: readonly string[];
  readonly value: unknown;
}

export interface PlacedErrors {
  /** Messages by field ID. */
  readonly byField: Readonly<Record<string, AnyText>>;
  /** The part of the error that belongs to no field. Undefined if the fields show all of it. */
  readonly rest: unknown;
}

/** Finds the field of a parameter: by name, by ID, or as the only ID of the form `<prefix>-<parameter>`. */
export function fieldOf(parameter: string, fields: readonly ShownField[]): ShownField | undefined {
  const prefixed = fields.filter(({ id, names }) => names.length === 0 && id.endsWith(`-${parameter}`));
  return (
    fields.find(({ names }) => names.includes(parameter)) ??
    fields.find(({ id, names }) => names.length === 0 && id === parameter) ??
    (prefixed.length === 1 ? prefixed[0] : undefined)
  );
}

/** Returns the errors of the individual members of a property string, such as `tag` in `net0`. */
function memberErrors(text: AnyText | number): [string, AnyText][] {
  if (!(text instanceof Text)) return [];
  const [member, message] = text.values;
  if (text.id === 'parameter.field' && typeof message !== 'number') return [[String(member), message ?? '']];
  return text.values.flatMap(memberErrors);
}

/** Finds the field of an error without parameters: by message ID, or by the name that is already taken. */
function fieldOfMessage({ text, code }: ApiError, fields: readonly ShownField[]): ShownField | undefined {
  if (!text) return undefined;
  const quoted = text.values.map(String);
  const taken = fields.filter(({ value }) => typeof value === 'string' && quoted.includes(value.trim()));
  return (
    fields.find(({ names }) => names.includes(text.id)) ??
    (code === 'exists' && taken.length === 1 ? taken[0] : undefined)
  );
}

export function placeErrors(error: unknown, fields: readonly ShownField[]): PlacedErrors {
  if (!(error instanceof ApiError)) return { byField: {}, rest: error };
  if (Object.keys(error.texts).length === 0) {
    const field = fieldOfMessage(error, fields);
    return field
      ? { byField: { [field.id]: error.text ?? error.message }, rest: undefined }
      : { byField: {}, rest: error };
  }
  const byField: Record<string, AnyText> = {};
  const unplaced: Record<string, AnyText> = {};
  const place = (name: string, text: AnyText) => {
    const field = fieldOf(name, fields);
    if (!field || field.id in byField) return false;
    byField[field.id] = text;
    return true;
  };
  for (const [parameter, text] of Object.entries(error.texts)) {
    const members = memberErrors(text);
    const areMembersShown = members.length > 0 && members.every(([name]) => fieldOf(name, fields));
    const isPlaced = areMembersShown ? members.every((member) => place(...member)) : place(parameter, text);
    if (!isPlaced) unplaced[parameter] = text;
  }
  const hasRest = Object.keys(unplaced).length > 0;
  return { byField, rest: hasRest ? new ApiError(error.status, error.message, unplaced) : undefined };
}
