/** Handlers for notification targets and matchers. */
import { ParameterError } from '@ryokan/api/errors.ts';
import {
  endpointIndex,
  matcherFields,
  matcherFieldValues,
  matchers,
  notificationIndex,
  notificationTargets,
  notificationTest,
  sendmailTargets,
  smtpTargets,
} from '@ryokan/api/methods/cluster/notifications.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  type Section,
  sectionsDigest,
  withValues,
} from '../../../config-store/documents/section-document.ts';
import {
  notificationSections,
  notificationsCfg,
  originOf,
  requireSection,
  targetTypes,
  writePassword,
  writeSection,
} from '../../../notifications/config.ts';
import { parseFieldRule, parseTimes, severities } from '../../../notifications/match.ts';
import { sendEvent } from '../../../notifications/send.ts';
import { jobs } from '../../../tasks/jobs.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';

type Values = Readonly<Record<string, unknown>>;

export function notificationHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, settings } = services;
  table.on(notificationIndex, () => childrenOf(notificationIndex, 'name'));
  table.on(endpointIndex, () => childrenOf(endpointIndex, 'name'));
  const kinds = [
    ['sendmail', sendmailTargets],
    ['smtp', smtpTargets],
    ['matcher', matchers],
  ] as const;
  for (const [type, methods] of kinds) {
    table.on(methods.list, () =>
      notificationSections(store, type).map((section) => ({
        ...formatSection(section),
        origin: originOf(section),
      })),
    );
    table.on(methods.get, ({ name }) => ({
      ...formatSection(requireSection(store, type, name)),
      digest: sectionsDigest(store, notificationsCfg),
    }));
    table.on(methods.create, async (params, call) => {
      const { name, ...values } = params as Values & { readonly name: string };
      const isTaken = notificationSections(store).some(
        (section) => section.id === name && (section.type === 'matcher') === (type === 'matcher'),
      );
      if (isTaken) throw new ParameterError({ name: msg('notification.exists')`'${name}' already exists` });
      await write(type, name, values, call.user);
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
      requireSection(store, type, name);
      const without = Object.fromEntries(removed.map((key) => [key, undefined]));
      await write(type, name, { ...without, ...values }, call.user, digest);
      return null;
    });
    table.on(methods.remove, async ({ name }, call) => {
      const section = requireSection(store, type, name);
      await writeSection(store, section, call.user, () => undefined);
      await writePassword(store, section, call.user, undefined);
      return null;
    });
  }

  async function write(type: string, id: string, values: Values, user: string, digest?: string) {
    const { password, ...rest } = values as Values & { readonly password?: string };
    assertValidMatchRules(rest);
    await writeSection(
      store,
      { type, id },
      user,
      (present) => withValues(present ?? { type, id, lines: [] }, linesOf(rest)),
      digest,
    );
    if (Object.hasOwn(values, 'password')) await writePassword(store, { type, id }, user, password);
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
        };
      }),
    ),
  );
  table.on(notificationTest, async ({ name }) => {
    const target = requireSection(store, undefined, name);
    await sendEvent(store, target, {
      severity: 'info',
      time: Date.now(),
      fields: { type: 'test', hostname: settings.node },
      subject: 'Test notification',
      text: `This is a test of the notification target '${name}', sent by node '${settings.node}'.\n`,
    });
    return null;
  });
  table.on(matcherFields, () => ['type', 'hostname', 'job-id'].map((name) => ({ name })));
  table.on(matcherFieldValues, () => [
    ...['vzdump', 'replication', 'fencing'].map((value) => ({ field: 'type', value })),
    ...Object.keys(services.membership.members?.nodes ?? { [settings.node]: true }).map((value) => ({
      field: 'hostname',
      value,
    })),
    ...jobs(store, 'vzdump').map(({ id }) => ({ field: 'job-id', value: id })),
  ]);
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

const lists: ReadonlySet<string> = new Set([
  ...['mailto', 'mailto-user', 'target', 'match-severity', 'match-field', 'match-calendar'],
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

/** Rejects match rules that could never match. The error includes an example of a valid rule. */
function assertValidMatchRules(values: Values): void {
  const each = (key: string, isValid: (text: string) => boolean, example: string) => {
    const wrong = ((values[key] as readonly string[] | undefined) ?? []).find((text) => !isValid(text));
    if (wrong === undefined) return;
    throw new ParameterError({
      [key]: msg('notification.badRule')`'${wrong}' is not a valid rule. Example: ${example}`,
    });
  };
  const known: readonly string[] = severities;
  each(
    'match-severity',
    (text) => text.split(/[,;\s]+/).every((severity) => known.includes(severity)),
    'warning,error',
  );
  each('match-field', (text) => parseFieldRule(text) !== undefined, 'exact:type=vzdump');
  each('match-calendar', (text) => parseTimes(text) !== undefined, 'mon..fri 9:00-17:00');
}
