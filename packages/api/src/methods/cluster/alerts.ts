/** The short way to make alerts reach a user: add a target, send a test message, and confirm that it has arrived. */
import { defineMethod } from '../../method.ts';
import { Enum, Null, Type } from '../../schema/types.ts';
import { presetCreate, webhookPresets } from './notification-extensions.ts';
import { audits, connects, modifies, smtpTargets } from './notifications.ts';

const Optional = Type.Optional;

export const alertTypes = ['smtp', ...webhookPresets, 'gotify'] as const;
export type AlertType = (typeof alertTypes)[number];

const smtp = smtpTargets.update.params.properties;
const common = { path: '/cluster/notifications/alerts', extension: true } as const;

export const alertsStatus = defineMethod({
  ...common,
  id: 'cluster.notifications.alerts.status',
  verb: 'GET',
  description: 'Whether the alert for a failed backup can reach anyone from this node.',
  params: Type.Object({}),
  returns: Type.Object({
    status: Enum(['unreachable', 'unconfirmed', 'confirmed'], {
      description: '`confirmed` means that a user has seen the test message of one of the targets.',
    }),
    targets: Type.Array(Type.String(), { description: 'The usable targets that receive the alert.' }),
  }),
  permission: audits,
  cli: { command: 'ryokan notification status' },
});

export const alertsSetup = defineMethod({
  ...common,
  id: 'cluster.notifications.alerts.setup',
  verb: 'POST',
  dryRun: 'documents',
  description:
    'Sends a test message to a new or an existing target, and routes the alerts to it. If the message cannot be sent, nothing is changed.',
  params: Type.Object({
    type: Optional(Enum(alertTypes, { description: 'Type of a new target.' })),
    target: Optional(Type.String({ ...smtp.name, description: 'An existing target, instead of `type`.' })),
    mailto: smtp.mailto,
    server: smtp.server,
    port: smtp.port,
    mode: Optional(
      Enum(['insecure', 'starttls', 'tls'], {
        description: 'Encryption of the connection. Default: tls, or starttls with a port other than 465.',
      }),
    ),
    username: smtp.username,
    password: smtp.password,
    'from-address': Optional(
      Type.String({
        maxLength: 256,
        pattern: '[^\\s<>]+',
        description: 'From address. Default: the user name if it is an address, or else the first recipient.',
      }),
    ),
    url: Optional(
      Type.String({
        secret: true,
        maxLength: 4096,
        description: 'URL of the webhook, the ntfy topic or the Gotify server.',
      }),
    ),
    token: Optional(Type.String({ secret: true, maxLength: 512, description: 'Token for ntfy or Gotify.' })),
    language: presetCreate.params.properties.language,
    test: Optional(
      Type.Boolean({ default: true, description: 'With 0, the target is added without a test message.' }),
    ),
  }),
  returns: Type.Object({ target: Type.String({ description: 'Name of the target.' }) }),
  permission: connects,
});

export const alertsConfirm = defineMethod({
  ...common,
  id: 'cluster.notifications.alerts.confirm',
  verb: 'PUT',
  dryRun: 'documents',
  description: 'Records that the test message of a target has arrived.',
  params: Type.Object({ target: smtp.name }),
  returns: Null(),
  permission: modifies,
  cli: { command: 'ryokan notification confirm', args: ['target'] },
});
