/** Sends a distinct marker in the secret parameters of a request, and finds the declared secrets that never got one. */
import '@ryokan/api/methods/index.ts';
import { allMethods, type Method } from '@ryokan/api/method.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import type { ApiSession, Verb } from '../node/api-session.ts';
import type { Parameters } from '../node/http-client.ts';
import { marker, markersIn, secretParameters } from './secret-markers.ts';

export type Request = readonly [Verb, string, Parameters];

/** Several methods can share one declaration, such as those that create and update an object. */
const declarationOf = ({ params }: Method, name: string): string =>
  `${name}: ${params.properties[name]?.description}`;

function routeOf(verb: Verb, path: string) {
  const routes = allMethods().flatMap((method) => {
    const pattern = method.path.replace(/\{.*?\}/g, '([^/]+)');
    const values = method.verb === verb ? new RegExp(`^${pattern}$`).exec(path)?.slice(1) : undefined;
    const names = [...method.path.matchAll(/\{(.*?)\}/g)].map(([, name]) => name);
    return values ? [{ method, inPath: Object.fromEntries(names.map((name, i) => [name, values[i]])) }] : [];
  });
  return routes.sort((a, b) => Object.keys(a.inPath).length - Object.keys(b.inPath).length)[0];
}

/** Adds a marker for each secret that the request does not mention. An explicit `undefined` leaves one out. */
export function withMarkers([verb, path, params]: Request): Request {
  const { method } = routeOf(verb, path) ?? {};
  if (!method) throw new Error(`no method has the route ${verb} ${path}`);
  const markers = secretParameters(method).map((name) => [name, marker(method.id + name)]);
  return [verb, path, { ...Object.fromEntries(markers), ...params }];
}

const noProject = { compose: undefined, 'compose-env': undefined, 'compose-files': undefined };

export class PlantedSecrets {
  private readonly planted = new Set<string>();

  /** Records the markers in those requests of the session that pass the permission check and the schema. */
  watch(session: ApiSession): ApiSession {
    const send = session.request.bind(session);
    session.request = async (verb, path, params = {}) => {
      const response = await send(verb, path, params);
      if (!response.reason.startsWith('Permission check failed')) this.record([verb, path, params]);
      return response;
    };
    return session;
  }

  private record([verb, path, params]: Request): void {
    const names = Object.keys(params).filter((name) => markersIn(String(params[name])).length > 0);
    const route = names.length === 0 ? undefined : routeOf(verb, path);
    if (!route) return;
    const { method, inPath } = route;
    const given = Object.entries(params).filter(([, value]) => value !== undefined);
    try {
      requireValid(method.params, { ...Object.fromEntries(given), ...inPath }, method.openParams === true);
    } catch {
      return;
    }
    for (const name of names) this.planted.add(declarationOf(method, name));
  }

  /** Returns `METHOD PARAMETER` for each declared secret that has not reached a handler. */
  missing(): string[] {
    return allMethods().flatMap((method) =>
      secretParameters(method).flatMap((name) =>
        this.planted.has(declarationOf(method, name)) ? [] : `${method.id} ${name}`,
      ),
    );
  }
}

/**
 * Well-formed requests for the secrets that need a server, a guest agent or an earlier step. Most of them fail, which
 * exercises the paths that quote a request in an error or a task log. `server` must be a closed port of the node's own network.
 */
export function secretAttempts(node: string, server: string, port: number): Request[] {
  const [url, secure] = [`http://${server}:${port}`, `https://${server}:${port}`];
  const [vm, container] = [`${node}/qemu/200`, `${node}/lxc/102`];
  const base64 = (text: string) => Buffer.from(text).toString('base64');
  const smtp = '/cluster/notifications/endpoints/smtp';
  const remote = (name: string) => ({
    'target-endpoint': `host=${server},port=${port},apitoken=PVEAPIToken=a@pve!b=${marker(name)}`,
    ...{ 'target-storage': 'local', 'target-bridge': 'vmbr0' },
  });
  const oauth = { 'auth-method': 'google-oauth2', 'oauth2-client-id': 'id', password: undefined, disable: 1 };
  const unused = {
    keyring: undefined,
    password: undefined,
    'encryption-key': undefined,
    'master-pubkey': undefined,
  };
  const pbs = { type: 'pbs', server, port, datastore: 'store', username: 'a@pbs' };
  const peer = { hostname: `${server}:${port}` };
  const requests: Request[] = [
    ['POST', '/access/ticket', { username: 'ann@pve' }],
    ['PUT', '/access/password', { userid: 'ann@pve' }],
    ['POST', '/access/tfa/ann@pve', { type: 'totp' }],
    ['POST', '/access/vncticket', { authid: 'ann@pve', path: '/vms/200', privs: 'VM.Console' }],
    ['POST', '/access/openid/login', { 'redirect-url': secure }],
    ['POST', '/access/login-link/redeem', {}],
    ['POST', '/cluster/acme/account', { contact: 'a@example.test', directory: secure, 'eab-kid': 'id' }],
    [
      'POST',
      '/cluster/acme/plugins',
      { id: 'dns', type: 'dns', api: 'cf', data: base64(`A=${marker('acme')}`) },
    ],
    ['POST', '/cluster/config/join-check', peer],
    ['POST', '/cluster/config/preview', { addresses: server }],
    ['POST', '/cluster/sites/other/pair', {}],
    ['POST', `${node}/standby-failback`, { site: 'other' }],
    ['POST', '/cluster/sites/old/pve', { address: `${server}:${port}`, token: `a@pve!b=${marker('site')}` }],
    ['POST', '/cluster/sdn/ipams', { ipam: 'netbox', type: 'netbox', url, 'lock-token': undefined }],
    ['POST', '/cluster/sdn/dns', { dns: 'powerdns', type: 'powerdns', url, 'lock-token': undefined }],
    ['DELETE', '/cluster/sdn/lock', {}],
    [
      'POST',
      smtp,
      {
        name: 'oauth',
        server,
        port,
        'from-address': 'a@example.test',
        mailto: 'b@example.test',
        username: 'a',
        ...oauth,
      },
    ],
    ['POST', `${smtp}/smtp/authorization`, { 'response-url': `${url}/?code=${marker('oauthCode')}` }],
    ['POST', '/storage', { storage: 'pbs', ...pbs, ...unused, password: marker('pbs') }],
    ['POST', '/storage', { storage: 'keyed', ...pbs }],
    ['GET', `${node}/scan/cifs`, { server, username: 'a' }],
    ['GET', `${node}/scan/pbs`, { server, port, username: 'a@pbs' }],
    ['PUT', `${node}/import-assistant/sources/old`, { type: 'pve', server, port, 'ssh-port': port }],
    ['POST', `${node}/certificates/custom`, {}],
    ['PUT', `${node}/network`, {}],
    ['POST', `${node}/network/pending-change`, {}],
    [
      'POST',
      `${node}/execute`,
      {
        commands: JSON.stringify([{ method: 'PUT', path: 'lxc/102/config', args: { cmd: marker('batch') } }]),
      },
    ],
    [
      'POST',
      `${node}/launch`,
      { image: 'local:vztmpl/good.tar', name: 'launched', ...noProject, env: [`A=${marker('launchEnv')}`] },
    ],
    ['PUT', `${vm}/config`, { cipassword: undefined, check: undefined }],
    ['POST', `${node}/stacks/102/preview`, {}],
    ['POST', `${node}/stacks/102/apply`, {}],
    ['PUT', `${vm}/sendkey`, {}],
    ['POST', `${vm}/agent/exec`, { command: ['cat'] }],
    ['POST', `${vm}/agent/file-write`, { file: '/key' }],
    ['POST', `${vm}/agent/set-user-password`, { username: 'root' }],
    ['POST', `${node}/qemu/299/arrival`, {}],
    ['POST', `${vm}/remote_migrate`, remote('vmMigration')],
    ['POST', `${container}/remote_migrate`, remote('containerMigration')],
    ['GET', `${vm}/vncwebsocket`, { port: 5900 }],
    ['GET', `${vm}/mtunnelwebsocket`, { socket: '/run/qemu-server/200.mtunnel' }],
  ];
  return requests.map(withMarkers);
}
