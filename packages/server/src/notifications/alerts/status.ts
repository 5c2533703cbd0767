/** Determines whether alerts reach a user. Only that user can know that, so the user's confirmation is recorded. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { alertsStatus } from '@ryokan/api/methods/cluster/alerts.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { configDigest } from '../../config-store/digest.ts';
import { type Section, sectionValues } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { finding, type HealthCheck } from '../../host/health-check.ts';
import { isEnabled, notificationSections, requireSection, secretsOf } from '../config.ts';
import { recipientsOf } from '../email.ts';
import { targetsOf } from '../match.ts';
import { targetProblem } from '../send.ts';

/** Midnight, noon and evening of a Monday, so that the result of calendar rules does not change with the clock. */
const sampleTimes = [0, 12, 20].map((hour) => new Date(2024, 0, 1, hour).getTime());

/** Returns the enabled targets that the matchers select for a failed backup. */
export function alertTargets(sections: readonly Section[], node: string): string[] {
  const failure = {
    severity: 'error',
    subject: '',
    text: '',
    fields: { type: 'vzdump', hostname: node },
  } as const;
  return [...new Set(sampleTimes.flatMap((time) => targetsOf(sections, { ...failure, time })))];
}

/** Changes with the place where the messages arrive, but not with a password or a comment. */
export function destinationDigest(store: ConfigStore, target: Section): string {
  const values = ['server', 'url'].map((key) => sectionValues(target, key));
  const secrets = sectionValues(secretsOf(store, target), 'secret');
  return configDigest(JSON.stringify([target.type, values, recipientsOf(store, target).sort(), secrets]));
}

/** Returns the record of the last test message, unless the target has had another destination since. */
export function lastTest(store: ConfigStore, target: Section) {
  const test = catalog.alertTests.read(store)?.tests.find((entry) => entry.target === target.id);
  return test?.destination === destinationDigest(store, target) ? test : undefined;
}

export function alertStatus(store: ConfigStore, node: string): ResultOf<typeof alertsStatus> {
  const usable = alertTargets(notificationSections(store), node)
    .map((name) => requireSection(store, undefined, name))
    .filter((target) => !targetProblem(store, target));
  const isConfirmed = usable.some((target) => lastTest(store, target)?.isConfirmed);
  return {
    status: isConfirmed ? 'confirmed' : usable.length > 0 ? 'unconfirmed' : 'unreachable',
    targets: usable.map(({ id }) => id),
  };
}

export const alertsRemedy = msg`[notification.alertsRemedy] Run 'ryokan notification setup', or answer the question under Settings → Notifications.`;

/** The check of the targets reports the case that none of them works. */
export const alertsCheck = (store: ConfigStore, node: string): HealthCheck => ({
  id: 'notification-alerts',
  intervalMs: 60_000,
  inputs: () =>
    [catalog.notifications, catalog.alertTests].map((kind) => store.get(kind.path())?.revision).join(),
  run() {
    const { status, targets } = alertStatus(store, node);
    const details = { remedy: alertsRemedy, isCommon: true };
    if (status === 'unconfirmed') {
      const text = msg`[notification.alertsUnconfirmed] No one has confirmed that alerts arrive at: ${targets.join(', ')}.`;
      return [finding('notification-unconfirmed', 'info', text, details)];
    }
    const sections = notificationSections(store);
    const hasRoute = sections.some(
      (section) => sectionValues(section, 'target').length > 0 && isEnabled(section),
    );
    if (!hasRoute || alertTargets(sections, node).length > 0) return [];
    const text = msg`[notification.alertsUnrouted] No matcher sends the alert for a failed backup.`;
    return [finding('notification-unrouted', 'info', text, details)];
  },
});
