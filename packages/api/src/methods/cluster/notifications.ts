/** API methods for notification targets and for the matchers that route events to them. */
import { defineMethod } from '../../method.ts';
import { Bit, Digest, Enum, Format, Null, Texts, type TObject, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const aclPath = '/mapping/notifications';
export const audits = { perm: aclPath, privs: ['Mapping.Audit', 'Mapping.Modify'], any: true } as const;
const uses = { perm: aclPath, privs: ['Mapping.Audit', 'Mapping.Modify', 'Mapping.Use'], any: true } as const;
export const modifies = { perm: aclPath, privs: ['Mapping.Modify'] } as const;
/** Configuring a target requires additional privileges, because the node then connects to its server. */
export const connects = {
  and: [
    modifies,
    {
      or: [
        { perm: '/', privs: ['Sys.Audit', 'Sys.Modify'] },
        { perm: '/', privs: ['Sys.AccessNetwork'] },
      ],
    },
  ],
} as const;

export const targetTypes = ['sendmail', 'smtp', 'gotify', 'webhook'] as const;
export type TargetType = (typeof targetTypes)[number];

const name = () => Format('pve-configid', { maxLength: 64, description: 'Name of the target or matcher.' });
const common = {
  comment: Optional(Type.String({ maxLength: 1024, description: 'Comment.' })),
  disable: Optional(Type.Boolean({ default: false, description: 'Disable the entry.' })),
};
const recipients = {
  mailto: Optional(
    Type.Array(Format('email-or-username', { maxLength: 256 }), { description: 'Email addresses.' }),
  ),
  'mailto-user': Optional(
    Type.Array(Format('pve-userid', { maxLength: 256 }), {
      description: 'Users whose email addresses are used.',
    }),
  ),
  author: Optional(Type.String({ maxLength: 256, description: 'From name of the emails.' })),
};
const fromAddress = Type.String({
  maxLength: 256,
  pattern: '[^\\s<>]+',
  description: 'From address of the emails.',
});

const sendmailOptions = { ...recipients, 'from-address': Optional(fromAddress) };
const server = () => Format('pve-storage-server', { description: 'Mail server: name or IP address.' });
const smtpOptions = {
  ...recipients,
  'from-address': Optional(fromAddress),
  server: Optional(server()),
  port: Optional(
    Type.Integer({
      minimum: 1,
      maximum: 65_535,
      description: 'Port. Default: 465, 587 or 25, depending on the mode.',
    }),
  ),
  mode: Optional(
    Enum(['insecure', 'starttls', 'tls'], { default: 'tls', description: 'Encryption of the connection.' }),
  ),
  username: Optional(Type.String({ maxLength: 256, description: 'User name on the mail server.' })),
  password: Optional(
    Type.String({
      secret: true,
      maxLength: 512,
      description: 'Password on the mail server. Stored separately.',
    }),
  ),
  'auth-method': Optional(
    Enum(['plain', 'google-oauth2', 'microsoft-oauth2'], {
      extension: true,
      default: 'plain',
      description: 'Authentication: password or OAuth 2. A change discards the stored secrets.',
    }),
  ),
  'oauth2-client-id': Optional(
    Type.String({ extension: true, maxLength: 256, description: 'Client ID of the OAuth 2 application.' }),
  ),
  'oauth2-client-secret': Optional(
    Type.String({
      extension: true,
      secret: true,
      maxLength: 512,
      description: 'Client secret. Stored separately.',
    }),
  ),
  'oauth2-tenant-id': Optional(
    Type.String({
      extension: true,
      maxLength: 256,
      pattern: '\\w[\\w.-]*',
      description: 'Tenant ID in Microsoft Entra.',
    }),
  ),
  'oauth2-refresh-token': Optional(
    Type.String({
      extension: true,
      secret: true,
      maxLength: 8192,
      description:
        'Refresh token. Without one, a Microsoft target logs in as the application. Stored separately.',
    }),
  ),
};

const gotifyOptions = {
  server: Type.String({ secret: 'url-password', maxLength: 1024, description: 'URL of the Gotify server.' }),
  token: Type.String({ secret: true, maxLength: 512, description: 'Application token. Stored separately.' }),
};

const pairs = (options: object) => Optional(Type.Array(Type.String({ maxLength: 8192 }), options));
const webhookOptions = {
  url: Type.String({ secret: 'url-path', maxLength: 4096, description: 'URL, as a template.' }),
  method: Enum(['post', 'put', 'get'], { description: 'HTTP method.' }),
  header: pairs({
    secret: 'header',
    description: 'HTTP headers as `name=NAME,value=BASE64`. The values are templates.',
  }),
  body: Optional(
    Type.String({ secret: 'base64', maxLength: 32_768, description: 'Body template, in base64.' }),
  ),
  secret: pairs({
    secret: true,
    description: 'Secrets for the templates as `name=NAME,value=BASE64`. `name=NAME` keeps the stored value.',
  }),
};

const texts = (description: string) =>
  Optional(Type.Array(Type.String({ maxLength: 1024 }), { description }));
const matcherOptions = {
  target: Optional(Type.Array(name(), { description: 'Targets that are notified.' })),
  mode: Optional(
    Enum(['all', 'any'], { default: 'all', description: 'Whether all rules have to match, or any of them.' }),
  ),
  'invert-match': Optional(Type.Boolean({ description: 'Invert the result of the rules.' })),
  'match-severity': texts('Comma-separated severities: info, notice, warning, error, unknown.'),
  'match-field': texts('`exact:type=vzdump,replication` or `regex:hostname=^pve`.'),
  'match-calendar': texts('Times: mon..fri 9-17.'),
  expression: Optional(
    Type.String({
      maxLength: 16_384,
      description:
        'Nested rules in JSON. Cannot be combined with `mode`, `invert-match` or the `match-` options.',
    }),
  ),
};

const origin = { origin: Enum(['user-created', 'builtin', 'modified-builtin']) };

/** Responses use 0 and 1 where parameters use booleans. */
const row = { name: Type.String(), comment: Optional(Type.String()), disable: Optional(Bit()) };
const openObject = { additionalProperties: true };

const targetRemoval = Type.Object({
  name: name(),
  unsubscribe: Optional(
    Type.Boolean({
      extension: true,
      default: false,
      description: 'Also remove the target from its matchers.',
    }),
  ),
});

function methodsOf<Create extends TObject, Update extends TObject>(
  kind: TargetType | 'matcher',
  label: string,
  create: Create,
  update: Update,
) {
  const isMatcher = kind === 'matcher';
  const path = isMatcher ? '/cluster/notifications/matchers' : `/cluster/notifications/endpoints/${kind}`;
  const id = (verb: string) => `cluster.notifications.${kind}.${verb}`;
  const changes = isMatcher ? modifies : connects;
  return {
    list: defineMethod({
      id: id('list'),
      verb: 'GET',
      path,
      description: `Lists the ${label}s.`,
      params: Type.Object({}),
      returns: Type.Array(Type.Object({ ...row, ...origin }, openObject)),
      permission: isMatcher ? uses : audits,
    }),
    get: defineMethod({
      id: id('get'),
      verb: 'GET',
      path: `${path}/{name}`,
      description: `Configuration of a ${label}.`,
      params: Type.Object({ name: name() }),
      returns: Type.Object({ ...row, digest: Optional(Type.String()) }, openObject),
      permission: audits,
    }),
    create: defineMethod({
      id: id('create'),
      verb: 'POST',
      path,
      dryRun: 'documents',
      description: `Creates a ${label}.`,
      params: create,
      returns: Null(),
      permission: changes,
    }),
    update: defineMethod({
      id: id('update'),
      verb: 'PUT',
      path: `${path}/{name}`,
      dryRun: 'documents',
      description: `Changes a ${label}.`,
      params: update,
      returns: Null(),
      permission: changes,
    }),
    remove: defineMethod({
      id: id('delete'),
      verb: 'DELETE',
      path: `${path}/{name}`,
      dryRun: 'documents',
      description: `Removes a ${label}. If it is built in, its defaults are restored.`,
      params: (isMatcher ? Type.Object({ name: name() }) : targetRemoval) as typeof targetRemoval,
      returns: Null(),
      permission: modifies,
    }),
  };
}

const base = { name: name(), ...common };
const targetBase = {
  ...base,
  language: Optional(
    Enum(['en', 'ja'], { extension: true, default: 'en', description: 'Language of the notifications.' }),
  ),
};
const change = {
  delete: Optional(
    Type.Array(Format('pve-configid', { maxLength: 64 }), { description: 'Options to reset.' }),
  ),
  digest: Optional(Digest()),
};

export const sendmailTargets = methodsOf(
  'sendmail',
  'sendmail target',
  Type.Object({ ...targetBase, ...sendmailOptions }),
  Type.Object({ ...targetBase, ...sendmailOptions, ...change }),
);
export const smtpTargets = methodsOf(
  'smtp',
  'mail server target',
  Type.Object({ ...targetBase, ...smtpOptions, server: server(), 'from-address': fromAddress }),
  Type.Object({ ...targetBase, ...smtpOptions, ...change }),
);
export const gotifyTargets = methodsOf(
  'gotify',
  'Gotify target',
  Type.Object({ ...targetBase, ...gotifyOptions }),
  Type.Object({
    ...targetBase,
    server: Optional(gotifyOptions.server),
    token: Optional(gotifyOptions.token),
    ...change,
  }),
);
export const webhookTargets = methodsOf(
  'webhook',
  'webhook target',
  Type.Object({ ...targetBase, ...webhookOptions }),
  Type.Object({
    ...targetBase,
    ...webhookOptions,
    url: Optional(webhookOptions.url),
    method: Optional(webhookOptions.method),
    ...change,
  }),
);
export const matchers = methodsOf(
  'matcher',
  'matcher',
  Type.Object({ ...base, ...matcherOptions }),
  Type.Object({ ...base, ...matcherOptions, ...change }),
);

export const notificationIndex = defineMethod({
  id: 'cluster.notifications.index',
  verb: 'GET',
  path: '/cluster/notifications',
  description: 'Directory of notifications.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
});

export const endpointIndex = defineMethod({
  id: 'cluster.notifications.endpoints',
  verb: 'GET',
  path: '/cluster/notifications/endpoints',
  description: 'Lists the types of targets.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
});

export const notificationTargets = defineMethod({
  id: 'cluster.notifications.targets',
  verb: 'GET',
  path: '/cluster/notifications/targets',
  description: 'Lists all targets.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      ...row,
      ...origin,
      type: Enum(targetTypes),
      problem: Optional(
        Type.String({ description: 'Why this node cannot use the target (Ryokan extension).' }),
      ),
      texts: Texts(),
    }),
  ),
  permission: uses,
  cli: { command: 'ryokan notification list', columns: ['name', 'type', 'disable', 'problem', 'comment'] },
});

export const notificationTest = defineMethod({
  id: 'cluster.notifications.test',
  verb: 'POST',
  path: '/cluster/notifications/targets/{name}/test',
  description: 'Sends a test notification to a target, also to a disabled one.',
  params: Type.Object({ name: name() }),
  returns: Null(),
  permission: uses,
  cli: { command: 'ryokan notification test', args: ['name'] },
});

export const matcherFields = defineMethod({
  id: 'cluster.notifications.fields',
  verb: 'GET',
  path: '/cluster/notifications/matcher-fields',
  description: 'Event fields that matchers can use.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: audits,
});

export const matcherFieldValues = defineMethod({
  id: 'cluster.notifications.fieldValues',
  verb: 'GET',
  path: '/cluster/notifications/matcher-field-values',
  description: 'Known values of these fields.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({ field: Type.String(), value: Type.String(), comment: Optional(Type.String()) }),
  ),
  permission: audits,
});
