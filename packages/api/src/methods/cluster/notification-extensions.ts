/** Ryokan's additions to notifications: presets for chat and push services, and the delivery history. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Node, Null, Texts, Type } from '../../schema/types.ts';
import { severities } from './notification-rules.ts';
import { audits, connects, modifies, webhookTargets } from './notifications.ts';

const Optional = Type.Optional;

export const webhookPresets = ['slack', 'teams', 'discord', 'ntfy'] as const;
export type WebhookPreset = (typeof webhookPresets)[number];

const { name, comment, language } = webhookTargets.create.params.properties;

export const presetCreate = defineMethod({
  id: 'cluster.notifications.preset',
  verb: 'POST',
  path: '/cluster/notifications/presets',
  extension: true,
  dryRun: 'documents',
  description: 'Creates a webhook target for Slack, Microsoft Teams, Discord or ntfy.',
  params: Type.Object({
    preset: Enum(webhookPresets, { description: 'The service.' }),
    name,
    'webhook-url': Type.String({
      secret: true,
      maxLength: 4096,
      description: 'URL of the webhook, or of the ntfy topic. The part after the host is stored as a secret.',
    }),
    token: Optional(Type.String({ secret: true, maxLength: 512, description: 'Bearer token, for ntfy.' })),
    subscribe: Optional(Type.Boolean({ default: true, description: 'Add the target to default-matcher.' })),
    comment,
    language,
  }),
  returns: Null(),
  permission: connects,
  cli: { command: 'ryokan notification add', args: ['preset', 'name'] },
});

const authorization = {
  path: '/cluster/notifications/endpoints/smtp/{name}/authorization',
  extension: true,
  permission: connects,
} as const;

export const smtpLoginUrl = defineMethod({
  ...authorization,
  id: 'cluster.notifications.smtp.loginUrl',
  verb: 'GET',
  description: 'Returns the URL at which the owner of the mailbox allows an OAuth 2 target to send email.',
  params: Type.Object({ name }),
  returns: Type.String(),
  cli: { command: 'ryokan notification login-url', args: ['name'] },
});

export const smtpAuthorize = defineMethod({
  ...authorization,
  id: 'cluster.notifications.smtp.authorize',
  verb: 'POST',
  description: 'Completes the login of an OAuth 2 target and stores its refresh token.',
  params: Type.Object({
    name,
    'response-url': Type.String({
      secret: true,
      maxLength: 8192,
      description: 'The address that the browser shows after the login.',
    }),
  }),
  returns: Null(),
  cli: { command: 'ryokan notification authorize', args: ['name'] },
});

export const notificationTemplates = defineMethod({
  id: 'cluster.notifications.templates.list',
  verb: 'GET',
  path: '/cluster/notifications/templates',
  extension: true,
  description: 'Lists the templates in /etc/pve/notification-templates.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      name: Type.String(),
      status: Enum(['active', 'unconfirmed', 'invalid']),
      problem: Optional(Type.String()),
      texts: Texts(),
    }),
  ),
  permission: audits,
  cli: { command: 'ryokan notification templates', columns: ['name', 'status', 'problem'] },
});

export const notificationTemplatesConfirm = defineMethod({
  id: 'cluster.notifications.templates.confirm',
  verb: 'POST',
  path: '/cluster/notifications/templates',
  extension: true,
  dryRun: 'documents',
  description: 'Activates the templates that were saved with a release that ignored them.',
  params: Type.Object({}),
  returns: Null(),
  permission: modifies,
  cli: { command: 'ryokan notification confirm-templates' },
});

/** Subjects name guests and jobs from all over the cluster. */
const auditsSystem = { perm: '/', privs: ['Sys.Audit'] } as const;

const status = Enum(['pending', 'delivered', 'failed', 'unknown'], {
  description: '`unknown` is for a queued file or a node that cannot be read.',
});
const seconds = (description: string) => Type.Integer({ renderer: 'timestamp', description });

const filters = {
  target: Optional(name),
  status: Optional(status),
  limit: Optional(
    Type.Integer({ minimum: 1, maximum: 5000, default: 100, description: 'Maximum number of entries.' }),
  ),
};

const deliveries = Type.Array(
  Type.Object({
    id: Type.String(),
    node: Type.String({ description: 'The node that sends the notification.' }),
    status,
    time: seconds('Time of the event.'),
    target: Optional(Type.String()),
    subject: Optional(Type.String()),
    severity: Optional(Enum(severities)),
    type: Optional(Type.String({ description: 'Type of the event, such as vzdump.' })),
    attempts: Type.Integer(),
    'next-attempt': Optional(seconds('Time of the next attempt.')),
    finished: Optional(seconds('Time of the last attempt.')),
    recipients: Optional(
      Type.Array(Type.String(), { description: 'Set if the entry concerns only some of the recipients.' }),
    ),
    error: Optional(Type.String()),
    'can-retry': Optional(Bit()),
    texts: Texts(),
  }),
);

export const notificationHistory = defineMethod({
  id: 'cluster.notifications.history',
  verb: 'GET',
  path: '/cluster/notifications/history',
  extension: true,
  description: 'Pending and past deliveries of all nodes, newest first.',
  params: Type.Object(filters),
  returns: deliveries,
  permission: { and: [audits, auditsSystem] },
  cli: {
    command: 'ryokan notification history',
    columns: ['time', 'node', 'target', 'status', 'subject', 'error', 'id'],
  },
});

export const nodeNotifications = defineMethod({
  id: 'nodes.notifications.list',
  verb: 'GET',
  path: '/nodes/{node}/notifications',
  extension: true,
  description: 'Pending and past deliveries of the node, newest first.',
  params: Type.Object({ node: Node(), ...filters }),
  returns: deliveries,
  permission: { and: [audits, auditsSystem] },
  proxyTo: 'node',
});

export const notificationRetry = defineMethod({
  id: 'nodes.notifications.retry',
  verb: 'POST',
  path: '/nodes/{node}/notifications',
  extension: true,
  description: 'Queues a failed delivery again.',
  params: Type.Object({
    node: Node(),
    id: Type.String({ pattern: '[\\w-]+', maxLength: 64, description: 'ID of the delivery.' }),
  }),
  returns: Null(),
  permission: modifies,
  proxyTo: 'node',
  cli: { command: 'ryokan notification retry', args: ['id'] },
});
