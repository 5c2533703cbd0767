import { ParameterError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

/** Parses the JSON in a secret parameter. The error of `JSON.parse` would quote the text. */
export function parseSecretJson<T>(parameter: string, text: string): T {
  try {
    return JSON.parse(text) as T;
  } catch {
    throw new ParameterError({ [parameter]: msg`[parameter.secretNotJson] the value is not valid JSON` });
  }
}
