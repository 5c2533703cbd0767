/** Checks fields against the API schema while the user fills in the form. */
import { checkValue } from '@ryokan/api/check-value.ts';
import type { TObject, TSchema } from '@ryokan/api/schema/types.ts';
import { localized } from '../../i18n/messages.ts';
import type { Rules } from './form-state.ts';

export function schemaProblem(schema: TSchema, value: string): string | undefined {
  const { error } = checkValue(schema, value);
  return error === undefined ? undefined : localized(error);
}

/**
 * Returns the rules for the parameters of an API method. They apply to each text or number field that is named
 * after a parameter, so such a field must submit its text as it is. List the other parameters in `except`.
 */
export function rulesOf(method: { readonly params: TObject }, ...except: readonly string[]): Rules {
  const { properties } = method.params;
  return (names, value) => {
    const name = names.find((candidate) => Object.hasOwn(properties, candidate));
    const schema = name === undefined || except.includes(name) ? undefined : properties[name];
    return schema && schemaProblem(schema, value);
  };
}
