/** The options of `ryokan launch` that refer to the caller's files and environment. */

import { resolve } from 'node:path';
import { isGarbled } from '@ryokan/api/decode-text.ts';
import { parseEnvFile } from '@ryokan/api/schema/images/env-file.ts';
import type { ParamValues } from '../../arguments.ts';
import { UsageError } from '../../errors.ts';
import type { Session } from '../../session.ts';
import { note } from '../everyday/guest-command.ts';

const refusal = (text: string) => new UsageError(text, 'ryokan launch');
const listOf = (value: ParamValues[string] | undefined): string[] => [value ?? []].flat();

/** As in Docker, a name without a value takes it from the caller's environment, which keeps it out of the process list. */
export function withValue({ system }: Session, variable: string): string {
  if (variable.includes('=')) return variable;
  const value = system.env[variable];
  if (value === undefined)
    throw refusal(`--env: '${variable}' has no value and is not set in your environment`);
  return `${variable}=${value}`;
}

function readEnvFile(session: Session, path: string): string[] {
  const file = session.system.readText(path);
  if (file === undefined) throw refusal(`--env-file: '${path}' does not exist`);
  if (isGarbled(file)) throw refusal(`--env-file: '${path}' is not UTF-8 text. Save it as UTF-8`);
  return parseEnvFile(file).flatMap(({ line, text }) => {
    const name = /^\w[\w.-]*(?==|$)/.exec(text)?.[0];
    if (/^export\s/.test(text))
      throw refusal(`--env-file: line ${line} of '${path}' starts with 'export'. Remove that word`);
    // The line is not repeated, because it may have a secret.
    if (name === undefined) throw refusal(`--env-file: line ${line} of '${path}' is not NAME=value`);
    if (/^[^=]+=(["']).*\1$/.test(text))
      note(session, `${path}: the quotes around ${name} are part of its value, as with 'docker run'.`);
    // Docker omits a name that the caller's environment lacks.
    return name === text && session.system.env[name] === undefined ? [] : withValue(session, text);
  });
}

/** Replaces `env-file` with variables, which `env` overrides, and makes the sources of volumes absolute. */
export function resolveApplicationParams(session: Session, params: ParamValues): void {
  const env = [
    ...listOf(params['env-file']).flatMap((path) => readEnvFile(session, path)),
    ...listOf(params.env).map((variable) => withValue(session, variable)),
  ];
  delete params['env-file'];
  if (env.length > 0) params.env = env;
  if (params.volume !== undefined)
    params.volume = listOf(params.volume).map((text) =>
      text.replace(/^\.\.?(?:\/[^:]*)?(?=:\/)/, (source) => resolve(source)),
    );
}
