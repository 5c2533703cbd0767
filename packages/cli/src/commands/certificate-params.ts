/** Prepares the parameters of `pvenode cert` and `pvenode acme`, which take files and ask for consent. */
import type { ParamValues } from '../arguments.ts';
import { LocalError, UsageError } from '../errors.ts';
import { printable } from '../output/width.ts';
import type { Session } from '../session.ts';

/** Returns the parameters to replace or add. */
export async function certificateParams(
  session: Session,
  words: string,
  params: ParamValues,
): Promise<ParamValues> {
  const readFiles = (names: readonly string[], encoding: 'utf8' | 'base64'): ParamValues =>
    Object.fromEntries(
      names.flatMap((name) => {
        const path = params[name];
        if (typeof path !== 'string') return [];
        const text = session.system.readText(path);
        // The value is not repeated, because the user may have passed the secret itself.
        if (text === undefined) throw new UsageError(`${name}: expected the path of an existing file`, words);
        return [[name, Buffer.from(text).toString(encoding)]];
      }),
    );
  if (words === 'pvenode cert set') return readFiles(['certificates', 'key'], 'utf8');
  if (/^pvenode acme plugin (add|set)$/.test(words)) return readFiles(['data'], 'base64');
  if (/^pvenode acme account (info|update|deactivate)$/.test(words))
    return { name: params.name ?? 'default' };
  if (words === 'pvenode acme account register' && params.tos_url === undefined)
    return askForConsent(session, params);
  return {};
}

async function askForConsent({ api, system }: Session, { directory }: ParamValues): Promise<ParamValues> {
  const { data: terms } = await api.call(
    'GET',
    '/cluster/acme/tos',
    directory === undefined ? {} : { directory },
  );
  if (typeof terms !== 'string') return {};
  system.err(`Terms of service: ${printable(terms)}\n`);
  // Without a terminal, `askSecret` reads the reply from stdin.
  const reply = await (system.askLine ?? system.askSecret)('Do you agree to the above terms? [y|N]: ');
  if (/^y(es)?$/i.test(reply.trim())) return { tos_url: terms };
  throw new LocalError('the account was not registered, because the terms of service were not accepted');
}
