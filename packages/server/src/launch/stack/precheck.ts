/**
 * Refuses a Compose file that is certainly invalid, before a guest is created for it. Compose in the guest judges all
 * else, including whatever depends on the values of variables, on anchors or on other files. The errors never quote a value of the file.
 */
import { gunzipSync } from 'node:zlib';
import { ParameterError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import {
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  parseAllDocuments,
  visit,
  type YAMLError,
  type YAMLMap,
} from 'yaml';
import { printable } from '../../util/text/printable.ts';
import type { ProjectFiles } from './staging.ts';
import { missingVariablesText } from './variables.ts';

/** The keys of the Compose Specification, including those that Debian 13's Compose does not have yet. */
const topLevelKeys =
  /^(?:version|name|include|services|networks|volumes|secrets|configs|models|jobs|<<|x-.*)$/s;
/** With one of these, a service has an image, can get one elsewhere, or may never be used. */
const imageKeys = ['image', 'build', 'extends', 'provider', 'profiles', '<<'];

/** Compose's YAML parser rejects these too. It accepts some other violations of YAML 1.2. */
const certainErrors =
  /^(?:Tabs are not allowed|Nested mappings are not allowed|All (?:mapping|sequence) items must start|Implicit keys need to be on a single line|Implicit map keys need to be followed|A block sequence may not be used as|Sequence item without -|Missing closing|Flow (?:map|sequence))/;

/** Compose lets brackets and quotes continue on a line with any indentation, which confuses the strict parser. */
function mayContinue(text: string, { message, pos }: YAMLError): boolean {
  const closer = /^Missing closing (.)|^Flow .*end with a (.)/.exec(message)?.slice(1).join('');
  return closer !== undefined && text.includes(closer, pos[0]);
}

const lineAt = (text: string, offset: number): number => text.slice(0, offset).split('\n').length;

/** The parser's own search takes quadratic time. */
function duplicateKeyProblem(text: string, document: Document): Text | undefined {
  let problem: Text | undefined;
  visit(document, {
    Map(_key, map) {
      const seen = new Set<unknown>();
      for (const { key, value } of map.items) {
        if (!isScalar(key) || (isNode(value) && value.tag)) continue;
        if (seen.has(key.value))
          problem ??= msg`[stack.duplicateKey] line ${lineAt(text, key.range?.[0] ?? 0)} of the Compose file repeats a key. Remove one of the two`;
        seen.add(key.value);
      }
    },
    // Compose drops a node with the tag `!reset` before it looks at its content.
    Pair: (_key, { value }) => (isNode(value) && value.tag ? visit.SKIP : undefined),
  });
  return problem;
}

const noServices = msg`[stack.definesNoServices] the Compose file defines no services. List them by name under the key 'services'`;

function servicesProblem(root: YAMLMap): Text | undefined {
  const services = root.get('services', true) as unknown;
  if (root.has('include') || root.has('<<') || isAlias(services)) return undefined;
  if (!isMap(services) || services.items.length === 0) return noServices;
  for (const { key, value } of services.items) {
    if (!isScalar(key) || /^(?:<<$|x-)/.test(String(key.value))) continue;
    if (isAlias(value) || (isNode(value) && value.tag)) continue;
    const mayHaveImage =
      isMap(value) &&
      value.items.some((item) => !isScalar(item.key) || imageKeys.includes(String(item.key.value)));
    if (!mayHaveImage)
      return msg`[stack.noImage] the service '${printable(String(key.value), 128)}' has neither 'image' nor 'build'. Add one of them, or check the indentation`;
  }
  return undefined;
}

/** Skips what cannot hide a `${NAME:?}`: text, an escaped dollar sign, and a variable that has no other in its default. */
const requirements = /(?:[^$]|\$\$|\$\{[^${}?]*\})*\$\{(\w{1,100})(:?)\?[^${}]*\}/gy;
/** Compose also takes variables from its environment in the guest. */
const guestVariables =
  /^(?:HOME|PATH|(?:OLD)?PWD|USER|LOGNAME|SHELL|SHLVL|LANG|TERM|container|(?:COMPOSE|DOCKER)_.*|.*_PROXY)$/i;

/** `needsValue` is true for `${NAME:?}`, which rejects an empty value too. */
type MaySet = (name: string, needsValue?: boolean) => boolean;

function variablesProblem(document: Document, maySet: MaySet): Text | undefined {
  const missing = new Set<string>();
  visit(document, {
    Scalar(key, { value, tag }) {
      if (key === 'key' || tag) return;
      for (const [, name = '', colon] of String(value).matchAll(requirements))
        if (!guestVariables.test(name) && !maySet(name, colon === ':')) missing.add(name);
    },
    Collection: (_key, { tag }) => (tag ? visit.SKIP : undefined),
  });
  return missing.size > 0 ? missingVariablesText([...missing].slice(0, 20)) : undefined;
}

/** `isWhole` says that no override file completes the text. */
function problemIn(text: string, isWhole: boolean, maySet: MaySet): Text | undefined {
  // Compose takes these for line breaks, as YAML 1.1 does.
  if (/\r(?!\n)|[\u0085\u2028\u2029]/.test(text)) return undefined;
  const documents = parseAllDocuments(text, {
    schema: 'failsafe',
    uniqueKeys: false,
    prettyErrors: false,
  });
  const errors = documents.flatMap((document) => document.errors).sort((a, b) => a.pos[0] - b.pos[0]);
  const [first] = errors;
  if (first)
    return certainErrors.test(first.message) && !errors.some((error) => mayContinue(text, error))
      ? msg`[stack.invalidYaml] the Compose file is not valid YAML near line ${lineAt(text, first.pos[0])}. Check the indentation, quotes and brackets there, and indent with spaces only`
      : undefined;
  const [document] = documents;
  if (!document) return isWhole ? noServices : undefined;
  const root = document.contents;
  const duplicate = duplicateKeyProblem(text, document);
  const isAlone = isWhole && documents.length === 1;
  if (duplicate || !isMap(root)) return duplicate ?? (isAlone ? noServices : undefined);
  for (const { key, value } of root.items)
    if (isScalar(key) && !topLevelKeys.test(String(key.value)) && !value?.tag)
      return msg`[stack.unknownKey] line ${lineAt(text, key.range[0])} of the Compose file has a top-level key that Compose does not know. Services belong under the key 'services'`;
  return (isAlone ? servicesProblem(root) : undefined) ?? variablesProblem(document, maySet);
}

const maxUnpackedBytes = 16 * 1024 ** 2;

/** Returns the names and contents of the archive's files as one buffer, or undefined if they are unreadable or too large. */
function unpacked(archive: string | undefined): Buffer | undefined {
  if (archive === undefined) return Buffer.alloc(0);
  try {
    return gunzipSync(Buffer.from(archive, 'base64'), { maxOutputLength: maxUnpackedBytes });
  } catch {
    return undefined;
  }
}

/** Throws a ParameterError if Compose could not start the project. */
export function assertPlausibleProject(files: ProjectFiles): void {
  const { compose, 'compose-env': env = '' } = files;
  const others = unpacked(files['compose-files']);
  if (compose === undefined || !others) return;
  // A copy of .env.example typically has its secrets empty or commented out.
  const lines = env.split('\n').filter((line) => !line.trim().startsWith('#'));
  const withValues = lines.filter((line) => !/^\s*(?:export\s+)?\w+=(?:""|'')?\s*$/.test(line));
  const maySet: MaySet = (name, needsValue) =>
    others.includes(name) || (needsValue ? withValues : lines).some((line) => line.includes(name));
  // With this variable, Compose may not read the file at all.
  if (maySet('COMPOSE_FILE')) return;
  const problem = problemIn(compose, !others.includes('compose.override.y'), maySet);
  if (problem) throw new ParameterError({ compose: problem });
}
