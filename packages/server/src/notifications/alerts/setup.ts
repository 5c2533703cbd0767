/** Adds or picks the target for alerts, tests it, and records that the test message has arrived. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { alertsSetup } from '@ryokan/api/methods/cluster/alerts.ts';
import { msg } from '@ryokan/api/text.ts';
import { rootUser } from '../../access/user-config.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type Section, sectionValues, withValues } from '../../config-store/documents/section-document.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import {
  defaultMatcher,
  defaultTarget,
  editSections,
  isEnabled,
  notificationSections,
  originOf,
  requireSection,
  secretsOf,
} from '../config.ts';
import { createSection, type Editor, removeSection } from '../edit.ts';
import { sendTest } from '../outbox.ts';
import { targetProblem } from '../send.ts';
import { alertTargets, destinationDigest, lastTest } from './status.ts';
import { type AlertAnswers, targetOptions } from './target-options.ts';

interface Services {
  readonly store: ConfigStore;
  readonly paths: { readonly root: string };
  readonly settings: { readonly node: string };
}

function freeName(sections: readonly Section[], base: string): string {
  for (let count = 1; ; count++) {
    const name = count === 1 ? base : `${base}-${count}`;
    if (!sections.some(({ id }) => id === name)) return name;
  }
}

/** Returns the name of the target. A new one is removed again if its test message cannot be sent. */
export async function setUpAlerts(
  services: Services,
  { target: existing, test = true, ...answers }: ParamsOf<typeof alertsSetup>,
  editor: Editor,
): Promise<string> {
  const { store, settings } = services;
  const { author } = editor;
  if (existing !== undefined && answers.type !== undefined)
    throw new ParameterError({
      target: msg`[notification.alertsTargetOrType] give either an existing target or the type of a new one`,
    });
  const { target, isNew } =
    existing === undefined
      ? await addTarget(store, answers, editor)
      : { target: requireSection(store, undefined, existing), isNew: false };
  if (!isEnabled(target))
    throw new ParameterError({
      target: msg`[notification.alertsTargetDisabled] the target '${target.id}' is disabled. Enable it first`,
    });
  try {
    if (test && !skipInDryRun('send a test message')) await sendTest(services, target, settings.node);
  } catch (error) {
    if (isNew) await removeSection(store, target.type ?? '', target.id, author);
    throw error;
  }
  await routeAlerts(store, target.id, settings.node, author);
  if (test && !lastTest(store, target)) await recordTest(store, target, false, author);
  return target.id;
}

/** Returns an equal target if there is one, because all nodes of a cluster may have the same answer file. */
async function addTarget(store: ConfigStore, answers: AlertAnswers, editor: Editor) {
  const { type, name: base, values } = targetOptions(answers);
  const before = notificationSections(store);
  const name = freeName(before, base);
  await createSection(store, type, name, values, editor);
  const added = requireSection(store, type, name);
  const content = (section: Section) =>
    JSON.stringify([section.type, [...section.lines, ...secretsOf(store, section).lines].sort()]);
  // A comparison of secrets would let other users test guesses of a password.
  const equal = editor.author === rootUser && before.find((other) => content(other) === content(added));
  if (equal) await removeSection(store, type, name, editor.author);
  return { target: equal || added, isNew: !equal };
}

/** Adds the target to the default matcher. If the user has disabled or narrowed that one, adds another matcher. */
async function routeAlerts(store: ConfigStore, target: string, node: string, author: string): Promise<void> {
  if (alertTargets(notificationSections(store), node).includes(target)) return;
  await editSections(store, { type: 'matcher', id: defaultMatcher, lines: [] }, { author }, (sections) => {
    const current = requireSection(store, 'matcher', defaultMatcher);
    const extended = withValues(current, {
      target: [...new Set([...sectionValues(current, 'target'), target])],
    });
    const targets = sections.filter(({ type }) => type !== 'matcher');
    if (alertTargets([...targets, extended], node).includes(target))
      return { sections: [extended], secrets: [] };
    const own: Section = { type: 'matcher', id: freeName(sections, 'alerts'), lines: [['target', target]] };
    return { sections: [current, own], secrets: [] };
  });
}

async function recordTest(store: ConfigStore, target: Section, isConfirmed: boolean, author: string) {
  const test = { target: target.id, destination: destinationDigest(store, target), isConfirmed };
  const others = notificationSections(store).flatMap(({ id }) => (id === target.id ? [] : id));
  await catalog.alertTests.update(
    store,
    [],
    (stored) => ({
      ...stored,
      tests: [...(stored?.tests ?? []).filter((other) => others.includes(other.target)), test],
    }),
    { author },
  );
}

/** Also takes the built-in target out of the default matcher if it cannot send, because each event would fail there. */
export async function confirmAlerts(store: ConfigStore, name: string, author: string): Promise<void> {
  const target = requireSection(store, undefined, name);
  if (!lastTest(store, target))
    throw new RyokanError(
      'parameter',
      msg`[notification.alertsUntested] no test message has been sent to the present destination of '${name}'. Send one with 'ryokan notification setup --target ${name}'`,
    );
  await recordTest(store, target, true, author);
  const builtin = requireSection(store, 'sendmail', defaultTarget);
  const routed = () => sectionValues(requireSection(store, 'matcher', defaultMatcher), 'target');
  if (originOf(builtin) !== 'builtin' || !targetProblem(store, builtin) || !routed().includes(defaultTarget))
    return;
  await editSections(store, { type: 'matcher', id: defaultMatcher, lines: [] }, { author }, () => {
    const matcher = requireSection(store, 'matcher', defaultMatcher);
    const comment = sectionValues(matcher, 'comment').filter((text) => !text.includes(defaultTarget));
    const target = routed().filter((other) => other !== defaultTarget);
    return { sections: [withValues(matcher, { target, comment })], secrets: [] };
  });
}
