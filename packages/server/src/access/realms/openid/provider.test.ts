/** Tests the client authentication against imitations of providers that deviate from each other. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { beginLogin, completeLogin, discover } from './provider.ts';
import { openIdSettings } from './settings.ts';

const clientId = '123-abc.apps.example.com';
const redirectUrl = 'https://node.test:8006';
type Accepts = (header: string, form: URLSearchParams) => boolean;

async function logIn(secret: string, accepts: Accepts) {
  let nonce = '';
  const server = createServer(async (request, response) => {
    const issuer = `http://${request.headers.host}`;
    const form = new URLSearchParams(await text(request));
    const reply = (status: number, body: object, headers = {}) =>
      response
        .writeHead(status, { 'content-type': 'application/json', ...headers })
        .end(JSON.stringify(body));
    if (request.url !== '/token')
      return reply(200, {
        issuer,
        authorization_endpoint: issuer,
        token_endpoint: `${issuer}/token`,
        token_endpoint_auth_methods_supported: ['client_secret_post', 'client_secret_basic'],
      });
    if (!accepts(atob(request.headers.authorization?.slice(6) ?? ''), form)) {
      const error = { error: 'invalid_client', error_description: `The secret ${secret}\r\nhas expired.` };
      return reply(401, error, { 'www-authenticate': 'Basic realm="test"' });
    }
    const iat = Math.floor(Date.now() / 1000);
    const parts = [
      { alg: 'RS256' },
      { iss: issuer, aud: clientId, sub: 'ann', nonce, iat, exp: iat + 600 },
      '',
    ];
    const token = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
    return reply(200, { token_type: 'Bearer', access_token: 'a', id_token: token });
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const options = new Map(Object.entries({ 'issuer-url': issuer, 'client-id': clientId }));
  const settings = openIdSettings({ realm: 'sso', type: 'openid', options }, secret);
  const provider = await discover(settings);
  const { proof } = await beginLogin(provider, settings, redirectUrl);
  nonce = proof.nonce;
  return completeLogin(provider, settings, redirectUrl, 'code', proof);
}

test.each<[string, string, Accepts]>([
  ['does not decode the header, like Google', 'A-b_c.d~', (header) => header === `${clientId}:A-b_c.d~`],
  [
    'decodes the header',
    'a+b: 旅',
    (header) => new URLSearchParams(`s=${header.split(':')[1]}`).get('s') === 'a+b: 旅',
  ],
  ['allows this client only the body', 'a+b', (_, form) => form.get('client_secret') === 'a+b'],
])('logs in at a provider that %s', async (_, secret, accepts) => {
  await expect(logIn(secret, accepts)).resolves.toBeDefined();
});

test("quotes the provider's description of an error on one line, without the secret", async () => {
  const reported = 'invalid_client: The secret ******** has expired.';
  await expect(logIn('hunter2', () => false)).rejects.toMatchObject({
    message: expect.stringContaining(reported),
    context: { reported },
  });
});
