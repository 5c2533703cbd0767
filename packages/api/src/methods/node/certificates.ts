/** API methods for the certificate that a node presents to browsers and API clients. */
import { defineMethod } from '../../method.ts';
import { Enum, Node, Null, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const modifyNode = { perm: '/nodes/{node}', privs: ['Sys.Modify'] } as const;
const nodeOnly = Type.Object({ node: Node() });
const restart = Optional(
  Type.Boolean({ default: false, description: 'Has no effect, because the change applies immediately.' }),
);
const force = (description: string) => Optional(Type.Boolean({ default: false, description }));

const certificateInfo = Type.Object({
  filename: Type.String(),
  fingerprint: Type.String(),
  subject: Type.String(),
  issuer: Type.String(),
  notbefore: Type.Integer({ renderer: 'timestamp' }),
  notafter: Type.Integer({ renderer: 'timestamp' }),
  san: Type.Array(Type.String()),
  'public-key-type': Optional(Type.String()),
  'public-key-bits': Optional(Type.Integer()),
  pem: Type.String(),
  source: Optional(
    Enum(['upload', 'acme'], { extension: true, description: 'Origin of the custom certificate.' }),
  ),
  'renew-at': Optional(
    Type.Integer({ renderer: 'timestamp', extension: true, description: 'Start of the automatic renewal.' }),
  ),
});

const index = (id: string, path: string) =>
  defineMethod({
    id,
    verb: 'GET',
    path,
    description: 'Directory index.',
    params: nodeOnly,
    returns: Type.Array(Type.Object({ name: Type.String() })),
    permission: { user: 'all' },
  });

export const certificateIndex = index('nodes.certificates.index', '/nodes/{node}/certificates');
export const certificateAcmeIndex = index('nodes.certificates.acme.index', '/nodes/{node}/certificates/acme');

export const nodeCertificates = defineMethod({
  id: 'nodes.certificates.info',
  verb: 'GET',
  path: '/nodes/{node}/certificates/info',
  description: 'The certificate of the node, its certificate authority, and the custom certificate.',
  params: nodeOnly,
  returns: Type.Array(certificateInfo),
  permission: { user: 'all' },
  proxyTo: 'node',
  cli: { command: 'pvenode cert info', columns: ['filename', 'subject', 'notafter', 'fingerprint'] },
});

export const certificateUpload = defineMethod({
  id: 'nodes.certificates.upload',
  verb: 'POST',
  path: '/nodes/{node}/certificates/custom',
  description: 'Installs a custom certificate for the Web UI and the API.',
  params: Type.Object({
    node: Node(),
    // Secret, because a PEM file often contains the key too.
    certificates: Type.String({
      secret: true,
      maxLength: 65536,
      description:
        'The certificate and its intermediate certificates in PEM format. On the command line, a file.',
    }),
    key: Optional(
      Type.String({
        secret: true,
        maxLength: 65536,
        description:
          'Unencrypted private key in PEM format. On the command line, a file. Omit it to keep the current key.',
      }),
    ),
    force: force('Replace an existing custom certificate.'),
    restart,
  }),
  returns: certificateInfo,
  permission: modifyNode,
  proxyTo: 'node',
  cli: { command: 'pvenode cert set', args: ['certificates', 'key'] },
});

export const certificateRemove = defineMethod({
  id: 'nodes.certificates.remove',
  verb: 'DELETE',
  path: '/nodes/{node}/certificates/custom',
  description: 'Removes the custom certificate and its key. The node presents its own certificate again.',
  params: Type.Object({ node: Node(), restart }),
  returns: Null(),
  permission: modifyNode,
  proxyTo: 'node',
  cli: { command: 'pvenode cert delete', args: ['restart'] },
});

export const savedCertificate = defineMethod({
  id: 'nodes.certificates.saved.get',
  verb: 'GET',
  path: '/nodes/{node}/certificates/saved',
  extension: true,
  description: 'The certificate in /etc/pve/local/pveproxy-ssl.pem, if it is usable but not in use.',
  params: nodeOnly,
  returns: Type.Object({ unused: Optional(certificateInfo) }),
  permission: modifyNode,
  proxyTo: 'node',
});

export const savedCertificateConfirm = defineMethod({
  id: 'nodes.certificates.saved.confirm',
  verb: 'POST',
  path: '/nodes/{node}/certificates/saved',
  extension: true,
  description: 'Installs /etc/pve/local/pveproxy-ssl.pem as the custom certificate.',
  params: nodeOnly,
  returns: Null(),
  permission: modifyNode,
  proxyTo: 'node',
  cli: { command: 'pvenode cert confirm' },
});

export const certificateReissue = defineMethod({
  id: 'nodes.certificates.reissue',
  verb: 'POST',
  path: '/nodes/{node}/certificates/reissue',
  extension: true,
  description:
    "Issues the node's own certificate for its current names and addresses. The fingerprint changes once all nodes are online and no migration or replication is running.",
  params: Type.Object({
    node: Node(),
    authority: Optional(
      Type.Boolean({
        default: false,
        description:
          "Also replace the node's certificate authority with one that has a unique name. Clients that have imported the old one need the new one.",
      }),
    ),
    force: force('Replace the authority although paired sites trust it. They have to be paired again.'),
  }),
  returns: Null(),
  permission: modifyNode,
  proxyTo: 'node',
  cli: { command: 'pvenode cert reissue' },
});

const acmeTask = {
  path: '/nodes/{node}/certificates/acme/certificate',
  returns: Type.String(),
  permission: modifyNode,
  proxyTo: 'node',
} as const;

export const certificateOrder = defineMethod({
  ...acmeTask,
  id: 'nodes.certificates.acme.order',
  verb: 'POST',
  description: 'Orders a certificate for the ACME domains of the node and installs it.',
  params: Type.Object({ node: Node(), force: force('Replace an existing custom certificate.') }),
  task: { type: 'acmenewcert' },
  cli: { command: 'pvenode acme cert order' },
});

export const certificateRenew = defineMethod({
  ...acmeTask,
  id: 'nodes.certificates.acme.renew',
  verb: 'PUT',
  description: 'Renews the ACME certificate of the node.',
  params: Type.Object({
    node: Node(),
    force: force('Renew a certificate that is not due yet, or that was uploaded.'),
  }),
  task: { type: 'acmerenew' },
  cli: { command: 'pvenode acme cert renew' },
});

export const certificateRevoke = defineMethod({
  ...acmeTask,
  id: 'nodes.certificates.acme.revoke',
  verb: 'DELETE',
  description: 'Revokes the ACME certificate of the node and removes it.',
  params: nodeOnly,
  task: { type: 'acmerevoke' },
  cli: { command: 'pvenode acme cert revoke' },
});
