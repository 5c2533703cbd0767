/** Creates, changes and removes notification targets and matchers. */
import { forbidden, ParameterError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { rootUser } from '../access/user-config.ts';
import {
  type Section,
  sectionValue,
  sectionValues,
  withValues,
} from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { type EgressPolicy, egressConnectOptions } from '../host/net/egress-policy.ts';
import {
  defaultMatcher,
  editSections,
  isEnabled,
  originOf,
  reachKey,
  requireSection,
  secretsOf,
} from './config.ts';
import { isHttpTarget, requestOf, resolveSecrets } from './http-request.ts';
import { assertSecretsStay } from './kept-secrets.ts';
import { missingOption, oauthClientOf, oauthSecretKeys } from './mail/oauth.ts';
import { isValidTimes, parseExpression, parseFieldRule, severities } from './match.ts';
import { testEvent } from './send.ts';

export type Values = Readonly<Record<string, unknown>>;

export interface Editor {
  readonly author: string;
  /** Limits the addresses that the author may configure. */
  readonly reach: EgressPolicy;
}

/** With `subscribe`, the default matcher also notifies the new target. */
export async function createSection(
  store: ConfigStore,
  type: string,
  name: string,
  values: Values,
  editor: Editor & { readonly subscribe?: boolean },
): Promise<void> {
  const empty = { type, id: name, lines: [] };
  await editSections(store, empty, editor, (sections) => {
    const isTaken = sections.some(
      (section) => section.id === name && (section.type === 'matcher') === (type === 'matcher'),
    );
    if (isTaken) throw new ParameterError({ name: msg`[notification.exists] '${name}' already exists` });
    assertTargetsExist(sections, empty, values);
    const { section, secrets } = applyValues(store, empty, empty, values, editor.reach);
    const matchers = sections
      .filter((other) => editor.subscribe && other.type === 'matcher' && other.id === defaultMatcher)
      .map((matcher) =>
        withValues(matcher, { target: [...new Set([...sectionValues(matcher, 'target'), name])] }),
      );
    return { sections: [section, ...matchers], secrets };
  });
}

/** Returns a note if a target that has joined the default matcher receives nothing from it. */
export function subscriptionNotes(store: ConfigStore, target: string): Text[] {
  if (isEnabled(requireSection(store, 'matcher', defaultMatcher))) return [];
  return [
    msg`[notification.defaultMatcherDisabled] The matcher '${defaultMatcher}' is disabled, so '${target}' receives no notifications. Enable it, or add the target to another matcher`,
  ];
}

interface SectionChange {
  readonly values: Values;
  readonly removed: readonly string[];
  readonly digest: string | undefined;
}

export async function updateSection(
  store: ConfigStore,
  type: string,
  name: string,
  { values, removed, digest }: SectionChange,
  { author, reach }: Editor,
): Promise<void> {
  if (removed.includes(reachKey) && reach !== 'any') throw forbidden('/nodes', ['Sys.Modify']);
  const changes = { ...Object.fromEntries(removed.map((key) => [key, undefined])), ...values };
  await editSections(store, { type, id: name, lines: [] }, { author, digest }, (sections) => {
    const current = requireSection(store, type, name);
    assertTargetsExist(sections, current, values);
    const before = { section: current, secrets: secretsOf(store, current) };
    const { section, secrets } = applyValues(store, current, before.secrets, changes, reach);
    // root@pam can read the secrets anyway.
    if (author !== rootUser)
      assertSecretsStay(before, { section, secrets: { ...section, lines: secrets } }, linesOf(values));
    return { sections: [section], secrets };
  });
}

/** With `unsubscribe`, the same transaction removes the target from its matchers. */
export async function removeSection(
  store: ConfigStore,
  type: string,
  name: string,
  author: string,
  { unsubscribe = false }: { readonly unsubscribe?: boolean | undefined } = {},
): Promise<void> {
  const section = requireSection(store, type, name);
  await editSections(store, section, { author }, (sections) => {
    // Deleting a built-in target only restores its defaults.
    if (type === 'matcher' || originOf(section) !== 'user-created') return { sections: [], secrets: [] };
    const users = sections.filter(
      (other) => other.type === 'matcher' && sectionValues(other, 'target').includes(name),
    );
    if (!unsubscribe) assertUnused(users, name);
    const matchers = users.map((matcher) =>
      withValues(matcher, { target: sectionValues(matcher, 'target').filter((other) => other !== name) }),
    );
    return { sections: matchers, secrets: [] };
  });
}

function assertUnused(users: readonly Section[], target: string): void {
  if (users.length === 0) return;
  const names = users.map(({ id }) => id).join(', ');
  throw new ParameterError({
    name: msg`[notification.targetInUse] the target '${target}' is in use. Remove it from these matchers first: ${names}`,
  });
}

/** Accepts the names that the matcher already has, so that one with a missing target can still be edited. */
function assertTargetsExist(sections: readonly Section[], matcher: Section, values: Values): void {
  const targets = sections.filter(({ type }) => type !== 'matcher').map(({ id }) => id);
  const accepted = [...targets, ...sectionValues(matcher, 'target')];
  const missing = linesOf(values).target?.find((name) => !accepted.includes(name));
  if (missing === undefined) return;
  throw new ParameterError({
    target: msg`[notification.noSuchTarget] the target '${missing}' does not exist. Create it first`,
  });
}

const secretKeys: readonly string[] = ['password', 'token', 'secret', ...oauthSecretKeys];
/** A secret or a header can redirect a request as much as the URL can. */
const requestKeys: readonly string[] = ['server', 'url', 'method', 'header', 'body', 'secret'];
const flatRuleKeys = ['match-severity', 'match-field', 'match-calendar', 'mode', 'invert-match'];

/** Returns the validated public and private parts of a section after a change. */
function applyValues(
  store: ConfigStore,
  current: Section,
  currentSecrets: Section,
  values: Values,
  reach: EgressPolicy,
): { readonly section: Section; readonly secrets: Section['lines'] } {
  assertValidMatchRules(values);
  const lines = linesOf(values);
  if (lines.secret) lines.secret = resolveSecrets(lines.secret, sectionValues(currentSecrets, 'secret'));
  const part = (isSecret: boolean) =>
    Object.fromEntries(Object.entries(lines).filter(([key]) => secretKeys.includes(key) === isSecret));
  const section = withValues(current, part(false));
  // The secrets of the previous method must not be sent to another provider, or block a later change of the server.
  const methodOf = (target: Section) => sectionValue(target, 'auth-method') ?? 'plain';
  const obsolete = methodOf(section) === methodOf(current) ? [] : ['password', ...oauthSecretKeys];
  const secrets = withValues(currentSecrets, {
    ...Object.fromEntries(obsolete.map((key) => [key, undefined])),
    ...part(true),
  });
  assertOAuthUsable(store, section, secrets);
  const flatKey = flatRuleKeys.find((key) => sectionValue(section, key) !== undefined);
  if (flatKey !== undefined && sectionValue(section, 'expression') !== undefined) {
    throw new ParameterError({
      expression: msg`[notification.expressionAndRules] an expression cannot be combined with '${flatKey}'. Delete one of the two options`,
    });
  }
  const requestText = (...parts: Section[]) =>
    JSON.stringify(requestKeys.map((key) => parts.flatMap((source) => sectionValues(source, key))));
  const isSameRequest = requestText(section, secrets) === requestText(current, currentSecrets);
  if (!isHttpTarget(section) || (isSameRequest && !Object.hasOwn(values, 'token')))
    return { section, secrets: secrets.lines };
  // Report a broken template or a blocked address now, instead of when the first backup fails.
  const { url } = requestOf(section, secrets, testEvent(section.id, 'node'));
  if (isSameRequest) return { section, secrets: secrets.lines };
  egressConnectOptions(new URL(url).hostname, reach);
  return {
    section: withValues(section, { [reachKey]: reach === 'any' ? undefined : [reach] }),
    secrets: secrets.lines,
  };
}

function assertOAuthUsable(store: ConfigStore, target: Section, secrets: Section): void {
  const client = oauthClientOf(store, target, secrets);
  if (!client) return;
  const missing = missingOption(client);
  if (missing)
    throw new ParameterError({ [missing]: msg`[notification.oauthRequired] OAuth 2 requires this option` });
}

/** Converts values to config lines. An array produces one line per element. */
function linesOf(values: Values): Record<string, string[] | undefined> {
  const text = (value: unknown) => (typeof value === 'boolean' ? (value ? '1' : '0') : String(value));
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) => [
      key,
      value === undefined ? undefined : Array.isArray(value) ? value.map(text) : [text(value)],
    ]),
  );
}

/** Rejects match rules that could never match. The error includes an example of a valid rule. */
function assertValidMatchRules(values: Values): void {
  const each = (key: string, isValid: (text: string) => boolean, example: string) => {
    const wrong = ((values[key] as readonly string[] | undefined) ?? []).find((text) => !isValid(text));
    if (wrong === undefined) return;
    throw new ParameterError({
      [key]: msg`[notification.badRule] '${wrong}' is not a valid rule. Example: ${example}`,
    });
  };
  const known: readonly string[] = severities;
  each(
    'match-severity',
    (text) => text.split(/[,;\s]+/).every((severity) => known.includes(severity)),
    'warning,error',
  );
  each('match-field', (text) => parseFieldRule(text) !== undefined, 'exact:type=vzdump');
  if (typeof values.expression === 'string' && parseExpression(values.expression) === undefined) {
    const example = '{"not":{"match":{"type":"severity","severities":["info"]}}}';
    throw new ParameterError({
      expression: msg`[notification.badExpression] the expression is not valid. Example: ${example}`,
    });
  }
  each('match-calendar', isValidTimes, 'mon..fri 9:00-17:00');
}
