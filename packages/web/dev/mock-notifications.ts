/** Mock server routes for notifications. */
import { ok, type Route } from './mock-reply.ts';

const smtp = {
  name: 'office',
  type: 'smtp',
  origin: 'user-created',
  comment: 'IT department',
  server: 'mail.example.com',
  'from-address': 'pve1@example.com',
  mailto: ['it@example.com'],
  mode: 'starttls',
  username: 'ryokan',
};
const root = {
  name: 'mail-to-root',
  type: 'sendmail',
  origin: 'builtin',
  comment: 'Email to root@pam',
  problem:
    "the target 'mail-to-root' needs the program /usr/sbin/sendmail, which is not installed on this node",
};
const chat = {
  name: 'chat',
  type: 'webhook',
  origin: 'user-created',
  url: 'https://chat.example.com/{{ secrets.path }}',
  method: 'post',
  header: [`name=Content-Type,value=${btoa('application/json')}`],
  body: btoa('{ "text": {{ json message }} }'),
  secret: ['name=path'],
};
const urgent = {
  name: 'urgent',
  origin: 'user-created',
  target: ['chat'],
  expression: JSON.stringify({
    'all-of': [
      { match: { type: 'severity', severities: ['error'] } },
      {
        'any-of': [
          { match: { type: 'field', field: 'type', values: ['fencing'] } },
          { match: { type: 'calendar', schedule: 'mon..fri 9-17' } },
        ],
      },
    ],
  }),
};
const deliveries = [
  { status: 'pending', target: 'office', subject: 'Backup on pve1 failed', error: 'Connection timeout' },
  { status: 'failed', target: 'chat', subject: 'Backup on pve1 failed', error: 'status 404', 'can-retry': 1 },
  { status: 'delivered', target: 'office', subject: 'Test notification' },
];

export const notificationRoutes: Route[] = [
  ['GET /cluster/notifications/alerts', () => ok({ status: 'confirmed', targets: ['office'] })],
  ['GET /cluster/notifications/templates', () => ok([])],
  ['GET /cluster/notifications/targets', () => ok([smtp, root, chat])],
  ['GET /cluster/notifications/endpoints/smtp/office', () => ok(smtp)],
  ['GET /cluster/notifications/endpoints/webhook/chat', () => ok(chat)],
  ['GET /cluster/notifications/matchers/urgent', () => ok(urgent)],
  [
    'GET /cluster/notifications/matchers',
    () => ok([{ name: 'default-matcher', origin: 'builtin', target: ['mail-to-root', 'office'] }, urgent]),
  ],
  ['GET /cluster/notifications/matcher-field-values', () => ok([{ field: 'type', value: 'vzdump' }])],
  [
    'GET /cluster/notifications/history',
    () =>
      ok(
        deliveries.map((delivery, index) => ({
          ...delivery,
          id: String(index),
          node: 'pve1',
          attempts: 1,
          time: Math.floor(Date.now() / 1000) - 3600 * (index + 1),
        })),
      ),
  ],
];
