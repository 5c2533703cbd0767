/** Handlers for notification targets and matchers. */

import {
  endpointIndex,
  gotifyTargets,
  matcherFields,
  matcherFieldValues,
  matchers,
  modifies,
  notificationIndex,
  notificationTargets,
  notificationTest,
  sendmailTargets,
  smtpTargets,
  targetTypes,
  webhookTargets,
} from '@ryokan/api/methods/cluster/notifications.ts';
import { maskSecrets, withStoredSecrets } from '@ryokan/api/secrets/secrets.ts';
import { withTexts } from '@ryokan/api/text.ts';
import { type Section, sectionsDigest } from '../../../config-store/documents/section-document.ts';
import {
  notificationSections,
  notificationsCfg,
  originOf,
  requireSection,
  secretsOf,
} from '../../../notifications/config.ts';
import { createSection, removeSection, updateSection, type Values } from '../../../notifications/edit.ts';
import { secretNames } from '../../../notifications/http-request.ts';
import { eventFields, eventTypes } from '../../../notifications/match-fields.ts';
import { sendTest } from '../../../notifications/outbox.ts';
import { targetProblem } from '../../../notifications/send.ts';
import { jobs } from '../../../tasks/jobs/jobs.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { urlReach } from '../../policy/url-policy.ts';
import { notificationExtensionHandlers } from './notification-extensions.ts';

export function notificationHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, settings } = services;
  const editor = (author: string) => ({ author, reach: urlReach(services, author) });
  notificationExtensionHandlers(table, services);
  table.on(notificationIndex, () => childrenOf(notificationIndex, 'name'));
  table.on(endpointIndex, () => childrenOf(endpointIndex, 'name'));
  const kinds = [
    ['sendmail', sendmailTargets],
    ['smtp', smtpTargets],
    ['gotify', gotifyTargets],
    ['webhook', webhookTargets],
    ['matcher', matchers],
  ] as const;
  for (const [type, methods] of kinds) {
    const fields = methods.create.params.properties;
    const shown = (section: Section, call: Call) => {
      const values = maskSecrets(fields, formatSection(section), () =>
        call.can(modifies.perm, modifies.privs),
      );
      const secret = secretNames(secretsOf(store, section));
      return { ...values, ...(secret.length === 0 ? {} : { secret }) };
    };
    table.on(methods.list, (_params, call) =>
      notificationSections(store, type).map((section) => ({
        ...shown(section, call),
        origin: originOf(section),
      })),
    );
    table.on(methods.get, ({ name }, call) => ({
      ...shown(requireSection(store, type, name), call),
      digest: sectionsDigest(store, notificationsCfg),
    }));
    table.on(methods.create, async (params, call) => {
      const { name, ...values } = params as Values & { readonly name: string };
      await createSection(store, type, name, withStoredSecrets(fields, values, {}), editor(call.user));
      return null;
    });
    table.on(methods.update, async (params, call) => {
      const {
        name,
        digest,
        delete: removed = [],
        ...values
      } = params as Values & {
        readonly name: string;
        readonly digest?: string;
        readonly delete?: readonly string[];
      };
      const unmasked = withStoredSecrets(fields, values, formatSection(requireSection(store, type, name)));
      await updateSection(store, type, name, { values: unmasked, removed, digest }, editor(call.user));
      return null;
    });
    table.on(methods.remove, async ({ name, unsubscribe }, call) => {
      await removeSection(store, type, name, call.user, { unsubscribe });
      return null;
    });
  }

  table.on(notificationTargets, () =>
    targetTypes.flatMap((type) =>
      notificationSections(store, type).map((section) => {
        const { name, comment, disable } = formatSection(section) as {
          readonly name: string;
          readonly comment?: string;
          readonly disable?: 0 | 1;
        };
        return {
          name,
          type,
          origin: originOf(section),
          ...(comment === undefined ? {} : { comment }),
          ...(disable === undefined ? {} : { disable }),
          ...withTexts({ problem: targetProblem(store, section) }),
        };
      }),
    ),
  );
  table.on(notificationTest, async ({ name }) => {
    await sendTest(services, requireSection(store, undefined, name), settings.node);
    return null;
  });
  table.on(matcherFields, () => eventFields.map((name) => ({ name })));
  table.on(matcherFieldValues, () => [
    ...eventTypes.map((value) => ({ field: 'type', value })),
    ...Object.keys(services.membership.members?.nodes ?? { [settings.node]: true }).map((value) => ({
      field: 'hostname',
      value,
    })),
    ...jobs(store, 'vzdump').map(({ id }) => ({ field: 'job-id', value: id })),
  ]);
}

const lists: ReadonlySet<string> = new Set([
  'mailto',
  'mailto-user',
  'target',
  'header',
  'match-severity',
  'match-field',
  'match-calendar',
]);
const numbers: ReadonlySet<string> = new Set(['disable', 'invert-match', 'port']);

function formatSection({ id, lines }: Section) {
  const values: Record<string, unknown> = {};
  for (const [key, value] of lines) {
    if (lists.has(key)) values[key] = [...((values[key] as string[] | undefined) ?? []), value];
    else values[key] = numbers.has(key) ? Number(value) : value;
  }
  return { ...values, name: id };
}
