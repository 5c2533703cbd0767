/** Health checks for notifications that cannot be, or have not been, delivered. */
import { textOf } from '@ryokan/api/errors.ts';
import { joinTexts, msg, textIn } from '@ryokan/api/text.ts';
import { type Section, sectionValues } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';
import { alertsRemedy } from './alerts/status.ts';
import {
  defaultTarget,
  isEnabled,
  notificationSecrets,
  notificationSections,
  notificationsCfg,
} from './config.ts';
import { DeliveryError } from './delivery-error.ts';
import { skippedUsers } from './email.ts';
import { type Delivery, listDeliveries } from './history.ts';
import { ruleProblems } from './impossible-rules.ts';
import { currentTokens, oauthClientOf, oauthProblem } from './mail/oauth.ts';
import { unknownNames } from './match-fields.ts';
import { targetProblem } from './send.ts';

/** A delivery that has been pending for less than this is not reported yet. */
const graceSeconds = 10 * 60;
const maxFailureAgeSeconds = 7 * 86_400;

/** Finds targets and matchers that cannot work, before a notification is lost. */
export const notificationTargetsCheck = (store: ConfigStore): HealthCheck => ({
  id: 'notification-targets',
  intervalMs: 60_000,
  run: () => [
    ...targetFindings(store),
    ...notificationSections(store, 'matcher').filter(isEnabled).flatMap(matcherFindings),
  ],
});

/** Reports failed deliveries. It has no interval, because a banner is the only way left to reach the user. */
export const notificationDeliveryCheck = (store: ConfigStore, root: string, now = Date.now): HealthCheck => ({
  id: 'notification-delivery',
  run: async () => deliveryFindings(store, await listDeliveries(root), now() / 1000),
});

const targetRemedy = msg`[notification.targetRemedy] Under Settings → Notifications, add a mail server or a webhook, and correct or disable the targets that do not work.`;
const targetUnusable = (name: string) =>
  msg`[notification.targetUnusable] Notifications cannot be sent to the target '${name}'.`;

/** Client secrets expire and logins get revoked. Without this check, the next alert would be the first to fail. */
export function notificationLoginsCheck(store: ConfigStore): HealthCheck {
  let refusals: Finding[] = [];
  let unanswered: string[] = [];
  return {
    id: 'notification-logins',
    scope: 'cluster',
    intervalMs: 3600_000,
    inputs: () => [notificationsCfg, notificationSecrets].map((path) => store.get(path)?.revision).join(),
    canCheck: ({ id }) => !unanswered.includes(id),
    async run() {
      const [refused, skipped]: [Finding[], string[]] = [[], []];
      for (const target of notificationSections(store, 'smtp').filter(isEnabled)) {
        const client = oauthClientOf(store, target);
        if (!client || oauthProblem(client)) continue;
        const id = `notification-login-${target.id}`;
        await currentTokens(store, client).catch((error: unknown) => {
          const details = { evidence: textOf(error), remedy: targetRemedy };
          if (error instanceof DeliveryError && error.failure.isPermanent)
            refused.push(finding(id, 'warning', targetUnusable(target.id), details));
          else skipped.push(id);
        });
      }
      // A provider that cannot be reached neither raises nor resolves a finding.
      unanswered = skipped;
      refusals = [...refused, ...refusals.filter(({ id }) => skipped.includes(id))];
      return refusals;
    },
  };
}

const targetsIn = (store: ConfigStore): Section[] =>
  notificationSections(store).filter(({ type }) => type !== 'matcher');

function targetFindings(store: ConfigStore): Finding[] {
  const targets = targetsIn(store);
  const problems = new Map(
    targets.filter(isEnabled).map((target) => [target.id, targetProblem(store, target)]),
  );
  const works = (name: string) => problems.has(name) && problems.get(name) === undefined;
  const routes = notificationSections(store, 'matcher')
    .filter(isEnabled)
    .map((matcher) => sectionValues(matcher, 'target'));
  const remedy = targetRemedy;
  const findings = [...new Set(routes.flat())].flatMap((name) => {
    const evidence = targets.some(({ id }) => id === name)
      ? problems.get(name)
      : msg`[notification.matcherTargetMissing] a matcher names the target '${name}', which does not exist`;
    if (evidence === undefined)
      return targets
        .filter(({ id }) => id === name && works(id))
        .flatMap((target) => skippedUserFindings(store, target));
    // Nothing is lost if every matcher that names the target also names one that works.
    const isCovered = routes.every((names) => !names.includes(name) || names.some(works));
    const text = targetUnusable(name);
    return [
      finding(`notification-target-${name}`, isCovered ? 'info' : 'warning', text, {
        evidence,
        remedy: name === defaultTarget ? alertsRemedy : remedy,
        isCommon: true,
      }),
    ];
  });
  if (findings.length > 0 || routes.flat().some(works)) return findings;
  const text = msg`[notification.noTarget] No notifications are sent, because no matcher has an enabled target.`;
  return [finding('notification-no-target', 'info', text, { remedy: alertsRemedy, isCommon: true })];
}

function matcherFindings(matcher: Section): Finding[] {
  const problems = ruleProblems(matcher);
  if (problems.length === 0) return [];
  const text =
    unknownNames(matcher).length > 0
      ? msg`[notification.matcherUnknownName] The matcher '${matcher.id}' tests for a field or type that does not exist.`
      : msg`[notification.matcherNeverMatches] The matcher '${matcher.id}' never sends a notification.`;
  const remedy = msg`[notification.matcherRemedy] Correct the matcher under Settings → Notifications.`;
  const evidence = joinTexts(problems, '\n');
  return [
    finding(`notification-matcher-${matcher.id}`, 'warning', text, { evidence, remedy, isCommon: true }),
  ];
}

function skippedUserFindings(store: ConfigStore, target: Section): Finding[] {
  const evidence = skippedUsers(store, target);
  if (!evidence) return [];
  const text = msg`[notification.usersUnreached] Some users of the target '${target.id}' receive no notifications.`;
  const remedy = msg`[notification.usersRemedy] Enter an email address for each of these users, or remove them from the target.`;
  return [finding(`notification-users-${target.id}`, 'warning', text, { evidence, remedy, isCommon: true })];
}

function deliveryFindings(store: ConfigStore, deliveries: readonly Delivery[], now: number): Finding[] {
  const unreadable = deliveries.find(({ status }) => status === 'unknown');
  const usable = targetsIn(store).filter((target) => isEnabled(target) && !targetProblem(store, target));
  // `mailto` stands for the addresses of a backup job. The other check reports the targets that are not usable.
  const findings = [...new Set([...usable.map(({ id }) => id), 'mailto'])].flatMap((name) => {
    const undelivered = undeliveredOf(
      deliveries.filter(({ target }) => target === name),
      now,
    );
    if (!undelivered[0]) return [];
    const text = msg`[notification.undelivered] Notifications to '${name}' have not been delivered (${undelivered.length}). See the history under Settings → Notifications.`;
    const remedy = msg`[notification.undeliveredRemedy] Correct the target or its server, then send the failed notifications again from the history.`;
    return [
      finding(`notification-undelivered-${name}`, 'warning', text, {
        evidence: textIn(undelivered[0], 'error'),
        isCommon: true,
        remedy,
      }),
    ];
  });
  if (!unreadable) return findings;
  const text = msg`[notification.unreadableFinding] A queued notification or the delivery history cannot be read.`;
  const remedy = msg`[notification.unreadableRemedy] Inspect the file, then delete it.`;
  return [
    ...findings,
    finding('notification-unreadable', 'warning', text, { evidence: textIn(unreadable, 'error'), remedy }),
  ];
}

/** Returns a target's overdue deliveries, and its recent failures since it last reached all of its recipients. */
function undeliveredOf(deliveries: readonly Delivery[], now: number): Delivery[] {
  const lastSuccess = deliveries.findIndex(({ status, recipients }) => status === 'delivered' && !recipients);
  return deliveries.slice(0, lastSuccess < 0 ? undefined : lastSuccess).filter((delivery) => {
    if (delivery.status === 'pending') return delivery.attempts > 0 && now - delivery.time > graceSeconds;
    return delivery['can-retry'] === 1 && now - (delivery.finished ?? 0) < maxFailureAgeSeconds;
  });
}
