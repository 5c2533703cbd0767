/** Checks that every parameter whose name suggests a secret is declared as one. */
import { allMethods, type Method } from '@ryokan/api/method.ts';
import { propertyStringFields } from '@ryokan/api/schema/property-string.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { isDeclaredSecret, looksSecret } from '@ryokan/api/secrets/secrets.ts';

/** The path of a file with public keys. */
const notSecret: ReadonlySet<string> = new Set(['template-catalogue.keyring']);

/** A property string is masked as a whole, so the parameter needs the declaration if one of its members looks secret. */
function suspectNames(name: string, schema: TSchema): string[] {
  if (isDeclaredSecret(schema)) return [];
  const members = Object.entries<TSchema>(propertyStringFields(schema.items ?? schema)?.properties ?? {});
  return [
    ...(looksSecret(name, schema) ? [name] : []),
    ...members.filter((member) => looksSecret(...member)).map(([member]) => `${name}.${member}`),
  ].filter((suspect) => !notSecret.has(suspect));
}

/** Returns one line per undeclared parameter. */
export const undeclaredSecrets = (
  methods: readonly Pick<Method, 'id' | 'params'>[] = allMethods(),
): string[] =>
  methods.flatMap(({ id, params }) =>
    Object.entries<TSchema>(params.properties)
      .flatMap(([name, schema]) => suspectNames(name, schema))
      .map(
        (name) =>
          `${id}: '${name}' looks like a secret; declare it (see packages/api/src/secrets/secrets.ts)`,
      ),
  );
