/** Handlers for the alert setup, webhook presets, OAuth 2 logins, templates and the delivery history. */

import { textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { alertsConfirm, alertsSetup, alertsStatus } from '@ryokan/api/methods/cluster/alerts.ts';
import {
  nodeNotifications,
  notificationHistory,
  notificationRetry,
  notificationTemplates,
  notificationTemplatesConfirm,
  presetCreate,
  smtpAuthorize,
  smtpLoginUrl,
} from '@ryokan/api/methods/cluster/notification-extensions.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { confirmAlerts, setUpAlerts } from '../../../notifications/alerts/setup.ts';
import { alertStatus } from '../../../notifications/alerts/status.ts';
import { createSection } from '../../../notifications/edit.ts';
import { listDeliveries, requireFailed } from '../../../notifications/history.ts';
import { completeLogin, loginUrl } from '../../../notifications/mail/oauth-login.ts';
import { retryDelivery } from '../../../notifications/outbox.ts';
import { presetValues } from '../../../notifications/presets.ts';
import { confirmTemplates, listTemplates } from '../../../notifications/templates/message-templates.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { urlReach } from '../../policy/url-policy.ts';

type Filter = ParamsOf<typeof notificationHistory>;
type Rows = ResultOf<typeof notificationHistory>;

const peerTimeoutMs = 5000;

export function notificationExtensionHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, settings, paths, membership } = services;
  table.on(alertsStatus, () => alertStatus(store, settings.node));
  table.on(alertsSetup, async (params, call) => {
    const editor = { author: call.user, reach: urlReach(services, call.user) };
    return { target: await setUpAlerts(services, params, editor) };
  });
  table.on(alertsConfirm, async ({ target }, call) => {
    await confirmAlerts(store, target, call.user);
    return null;
  });
  table.on(presetCreate, async (params, call) => {
    const { preset, name, token, comment, language, subscribe = true } = params;
    const values = { ...presetValues(preset, params['webhook-url'], token), comment, language };
    const editor = { author: call.user, reach: urlReach(services, call.user), subscribe };
    await createSection(store, 'webhook', name, values, editor);
    return null;
  });
  table.on(smtpLoginUrl, ({ name }) => loginUrl(store, name));
  table.on(
    smtpAuthorize,
    async (params, call) => {
      await completeLogin(store, params.name, params['response-url'], call.user);
      return null;
    },
    {
      plan({ name }) {
        loginUrl(store, name);
        skipInDryRun('request and store a refresh token');
      },
    },
  );
  table.on(notificationTemplates, () =>
    listTemplates(store).map(({ name, status, problem }) => ({ name, status, ...withTexts({ problem }) })),
  );
  table.on(notificationTemplatesConfirm, async (_params, call) => {
    await confirmTemplates(store, call.user);
    return null;
  });

  const local = async (filter: Filter): Promise<Rows> =>
    select(
      (await listDeliveries(paths.root)).map((delivery) => ({ ...delivery, node: settings.node })),
      filter,
    );
  const remote = (node: string, filter: Filter, user: string): Promise<Rows> => {
    const client = clusterClient(services, { user, signal: AbortSignal.timeout(peerTimeoutMs) });
    return client.send(node, nodeNotifications, { ...filter, node });
  };
  table.on(nodeNotifications, local);
  table.on(notificationHistory, async (filter, call) => {
    const nodes = Object.keys(membership.members?.nodes ?? { [settings.node]: true });
    const lists = nodes.map((node) =>
      (node === settings.node ? local(filter) : remote(node, filter, call.user)).catch((error: unknown) => [
        unknownRow(node, error),
      ]),
    );
    return select((await Promise.all(lists)).flat(), filter);
  });
  table.on(
    notificationRetry,
    async ({ id }) => {
      await retryDelivery(paths.root, id);
      return null;
    },
    { plan: async ({ id }) => void (await requireFailed(paths.root, id)) },
  );
}

/** Entries that cannot be read pass every filter, because they might match. */
const select = (rows: Rows, { target, status, limit = 100 }: Filter): Rows =>
  rows
    .filter(
      (row) =>
        row.status === 'unknown' ||
        ((target ?? row.target) === row.target && (status ?? row.status) === row.status),
    )
    .sort((a, b) => b.time - a.time)
    .slice(0, limit);

const unknownRow = (node: string, error: unknown): Rows[number] => ({
  id: node,
  node,
  status: 'unknown',
  time: Math.floor(Date.now() / 1000),
  attempts: 0,
  ...withTexts({
    error: msg`[notification.historyUnavailable] cannot read the history of node '${node}': ${textOf(error)}`,
  }),
});
