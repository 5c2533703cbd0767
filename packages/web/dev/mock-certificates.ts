/** Mock server routes for certificates and ACME. */
import { ok, type Route } from './mock-reply.ts';

const digest = '0'.repeat(40);
const inDays = (days: number) => Math.floor(Date.now() / 1000) + days * 86_400;

const certificate = (filename: string, issuer: string, san: readonly string[], days: number) => ({
  filename,
  fingerprint: Array.from({ length: 32 }, (_, at) =>
    (((at * days) % 240) + 16).toString(16).toUpperCase(),
  ).join(':'),
  subject: `/CN=${san[0]}`,
  issuer,
  notbefore: inDays(-20),
  notafter: inDays(days),
  san,
  pem: '',
});

export const certificateRoutes: readonly Route[] = [
  ['GET /nodes/[^/]+/certificates/saved', () => ok({})],
  [
    'GET /nodes/[^/]+/certificates/info',
    () =>
      ok([
        certificate(
          'pve-ssl.pem',
          '/O=Ryokan/CN=Ryokan node authority',
          ['pve1', 'localhost', '192.0.2.11'],
          377,
        ),
        {
          ...certificate(
            'pveproxy-ssl.pem',
            '/O=Example CA/CN=E1',
            ['pve1.example.com', 'pve.example.com'],
            70,
          ),
          source: 'acme',
          'renew-at': inDays(40),
        },
      ]),
  ],
  [
    'GET /nodes/[^/]+/config',
    () => ok({ acme: 'domains=pve1.example.com', acmedomain0: 'pve.example.com,plugin=office', digest }),
  ],
  ['GET /cluster/acme/account', () => ok([{ name: 'default' }])],
  [
    'GET /cluster/acme/directories',
    () => ok([{ name: 'Example CA', url: 'https://acme.example.com/directory' }]),
  ],
  [
    'GET /cluster/acme/plugins',
    () => ok([{ plugin: 'office', type: 'dns', api: 'cf', 'data-keys': ['CF_Token'], digest }]),
  ],
  [
    'GET /cluster/acme/challenge-schema',
    () => {
      const fields = { CF_Token: { description: 'API Token', type: 'string' } };
      return ok([{ id: 'cf', name: 'CloudFlare', type: 'dns', schema: { fields } }]);
    },
  ],
];
