/** API methods for ACME accounts and challenge plugins, which all nodes of a cluster share. */
import { defineMethod } from '../../method.ts';
import { Bit, Digest, Enum, Format, Null, Type } from '../../schema/types.ts';
import { defaultAcmeAccount } from '../node/acme-options.ts';

const Optional = Type.Optional;
const anyUser = { user: 'all' } as const;
const rootOnly = { user: 'root' } as const;
const modifyRoot = { perm: '/', privs: ['Sys.Modify'] } as const;
const noParams = Type.Object({});
const names = Type.Array(Type.Object({ name: Type.String() }));
const anyObject = Type.Unsafe<Record<string, unknown>>({ type: 'object', additionalProperties: true });

const directory = Optional(
  Type.String({
    pattern: 'https?://\\S+',
    maxLength: 2048,
    description: "URL of the ACME directory. Defaults to Let's Encrypt.",
  }),
);
const name = Format('pve-configid', {
  default: defaultAcmeAccount,
  description: 'Name of the ACME account.',
});
const contact = Format('email-list', { description: 'Contact email addresses.' });

export const acmeIndex = defineMethod({
  id: 'cluster.acme.index',
  verb: 'GET',
  path: '/cluster/acme',
  description: 'Directory index.',
  params: noParams,
  returns: names,
  permission: anyUser,
});

export const acmeDirectories = defineMethod({
  id: 'cluster.acme.directories',
  verb: 'GET',
  path: '/cluster/acme/directories',
  description: 'Well-known ACME directories.',
  params: noParams,
  returns: Type.Array(Type.Object({ name: Type.String(), url: Type.String() })),
  permission: anyUser,
});

export const acmeTerms = defineMethod({
  id: 'cluster.acme.tos',
  verb: 'GET',
  path: '/cluster/acme/tos',
  description: 'URL of the terms of service of an ACME directory, if it has any.',
  params: Type.Object({ directory }),
  returns: Type.Union([Type.String(), Null()]),
  permission: anyUser,
});

export const acmeMeta = defineMethod({
  id: 'cluster.acme.meta',
  verb: 'GET',
  path: '/cluster/acme/meta',
  description: 'Metadata of an ACME directory.',
  params: Type.Object({ directory }),
  returns: Type.Object({
    termsOfService: Optional(Type.String()),
    website: Optional(Type.String()),
    caaIdentities: Optional(Type.Array(Type.String())),
    externalAccountRequired: Optional(Bit()),
  }),
  permission: { perm: '/nodes', privs: ['Sys.Audit'] },
});

export const acmeChallengeSchema = defineMethod({
  id: 'cluster.acme.challenge-schema',
  verb: 'GET',
  path: '/cluster/acme/challenge-schema',
  description: 'The challenge types, including the DNS providers that are installed on this node.',
  params: noParams,
  returns: Type.Array(
    Type.Object({
      id: Type.String(),
      name: Type.String(),
      type: Type.String(),
      schema: Type.Object({
        name: Optional(Type.String()),
        fields: Optional(
          Type.Unsafe<Record<string, { description: string; type: string }>>({
            type: 'object',
            additionalProperties: true,
          }),
        ),
      }),
    }),
  ),
  permission: anyUser,
});

export const acmeAccountList = defineMethod({
  id: 'cluster.acme.account.list',
  verb: 'GET',
  path: '/cluster/acme/account',
  description: 'Names of the ACME accounts.',
  params: noParams,
  returns: names,
  permission: anyUser,
  cli: { command: 'pvenode acme account list' },
});

export const acmeAccountRegister = defineMethod({
  id: 'cluster.acme.account.register',
  verb: 'POST',
  path: '/cluster/acme/account',
  description: 'Registers an account with an ACME certificate authority.',
  params: Type.Object({
    name: Optional(name),
    contact,
    directory,
    tos_url: Optional(
      Type.String({ maxLength: 2048, description: 'URL of the terms of service. Setting it accepts them.' }),
    ),
    'eab-kid': Optional(
      Type.String({
        confidential: true,
        requires: 'eab-hmac-key',
        description: 'Key ID for external account binding.',
      }),
    ),
    'eab-hmac-key': Optional(
      Type.String({
        secret: true,
        requires: 'eab-kid',
        description: 'HMAC key for external account binding.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: rootOnly,
  task: { type: 'acmeregister', id: 'name' },
  cli: { command: 'pvenode acme account register', args: ['name', 'contact'] },
});

const accountPath = '/cluster/acme/account/{name}';

export const acmeAccountGet = defineMethod({
  id: 'cluster.acme.account.get',
  verb: 'GET',
  path: accountPath,
  description: 'An ACME account, without its key.',
  params: Type.Object({ name: Optional(name) }),
  returns: Type.Object({
    account: Optional(anyObject),
    directory: Optional(Type.String()),
    location: Optional(Type.String()),
    tos: Optional(Type.String()),
  }),
  permission: rootOnly,
  cli: { command: 'pvenode acme account info', args: ['name'] },
});

export const acmeAccountUpdate = defineMethod({
  id: 'cluster.acme.account.update',
  verb: 'PUT',
  path: accountPath,
  description: 'Changes the contact of an ACME account. Without a contact, refreshes the stored details.',
  params: Type.Object({ name: Optional(name), contact: Optional(contact) }),
  returns: Type.String(),
  permission: rootOnly,
  task: { type: 'acmerefresh', id: 'name', when: { param: 'contact', type: 'acmeupdate' } },
  cli: { command: 'pvenode acme account update', args: ['name'] },
});

export const acmeAccountDeactivate = defineMethod({
  id: 'cluster.acme.account.deactivate',
  verb: 'DELETE',
  path: accountPath,
  description: 'Deactivates an ACME account permanently and removes it.',
  params: Type.Object({
    name: Optional(name),
    force: Optional(
      Type.Boolean({
        default: false,
        extension: true,
        description: 'Remove the account even if the certificate authority does not deactivate it.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: rootOnly,
  task: { type: 'acmedeactivate', id: 'name' },
  cli: { command: 'pvenode acme account deactivate', args: ['name'] },
});

const pluginType = Enum(['dns', 'standalone'], { description: 'Challenge type.' });
const id = Format('pve-configid', { description: 'Name of the plugin.' });

const pluginFields = {
  api: Optional(
    Type.String({
      pattern: '[a-z0-9_]+',
      maxLength: 64,
      description: 'DNS provider of acme.sh, such as cf.',
    }),
  ),
  data: Optional(
    Type.String({
      secret: true,
      maxLength: 65536,
      description: 'Credentials of the DNS provider: KEY=value lines in base64. On the command line, a file.',
    }),
  ),
  disable: Optional(Type.Boolean({ description: 'Disable the plugin.' })),
  nodes: Optional(
    Format('pve-node-list', { description: 'Nodes that may use the plugin. Defaults to all.' }),
  ),
  'validation-delay': Optional(
    Type.Integer({
      minimum: 0,
      maximum: 172_800,
      default: 30,
      description: 'Time for the TXT record to propagate before the validation, in seconds.',
    }),
  ),
};

const plugin = Type.Object({
  plugin: Type.String(),
  type: pluginType,
  api: Optional(Type.String()),
  'data-keys': Optional(
    Type.Array(Type.String(), { extension: true, description: 'Names of the stored credentials.' }),
  ),
  disable: Optional(Bit()),
  nodes: Optional(Type.String()),
  'validation-delay': Optional(Type.Integer()),
  digest: Type.String(),
});

export const acmePluginList = defineMethod({
  id: 'cluster.acme.plugins.list',
  verb: 'GET',
  path: '/cluster/acme/plugins',
  description: 'ACME challenge plugins, without their credentials.',
  params: Type.Object({ type: Optional(pluginType) }),
  returns: Type.Array(plugin),
  permission: modifyRoot,
  cli: { command: 'pvenode acme plugin list', columns: ['plugin', 'type', 'api', 'nodes', 'disable'] },
});

export const acmePluginGet = defineMethod({
  id: 'cluster.acme.plugins.get',
  verb: 'GET',
  path: '/cluster/acme/plugins/{id}',
  description: 'An ACME challenge plugin, without its credentials.',
  params: Type.Object({ id }),
  returns: plugin,
  permission: modifyRoot,
  cli: { command: 'pvenode acme plugin config', args: ['id'] },
});

export const acmePluginCreate = defineMethod({
  id: 'cluster.acme.plugins.create',
  verb: 'POST',
  dryRun: 'documents',
  path: '/cluster/acme/plugins',
  description: 'Adds an ACME challenge plugin.',
  params: Type.Object({ id, type: pluginType, ...pluginFields }),
  returns: Null(),
  permission: modifyRoot,
  cli: { command: 'pvenode acme plugin add', args: ['type', 'id'] },
});

export const acmePluginUpdate = defineMethod({
  id: 'cluster.acme.plugins.update',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/cluster/acme/plugins/{id}',
  description: 'Changes an ACME challenge plugin.',
  params: Type.Object({
    id,
    ...pluginFields,
    delete: Optional(Format('pve-configid-list', { description: 'Options to reset to their defaults.' })),
    digest: Optional(Digest()),
  }),
  returns: Null(),
  permission: modifyRoot,
  cli: { command: 'pvenode acme plugin set', args: ['id'] },
});

export const acmePluginDelete = defineMethod({
  id: 'cluster.acme.plugins.delete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/cluster/acme/plugins/{id}',
  description: 'Removes an ACME challenge plugin.',
  params: Type.Object({ id }),
  returns: Null(),
  permission: modifyRoot,
  cli: { command: 'pvenode acme plugin remove', args: ['id'] },
});
