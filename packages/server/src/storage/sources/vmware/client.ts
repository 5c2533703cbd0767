/** Client for the vSphere API: sessions, method calls, properties and tasks. */
import { mkdir, rm } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import pLimit from 'p-limit';
import { readTextIfPresent, writeFileAtomic } from '../../../host/files.ts';
import type { Target } from '../../../host/net/connector.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import { child, children, childText, type XmlElement } from '../import/xml.ts';
import {
  decodeResponse,
  element,
  encodeCall,
  invalidResponse,
  isFault,
  maxResponseBytes,
  type ObjectReference,
  reference,
  VsphereFault,
} from './soap.ts';
import { type HttpRequest, Transport } from './transport.ts';

export interface VsphereLogin extends Target {
  readonly username: string;
  readonly password: string;
}

/**
 * The processes of a node share the result of a login through a file, because ESXi limits the number of sessions and
 * locks an account after five failed logins.
 */
export interface SessionStore {
  readonly folder: string;
  /** Changes with the password, which permits another login. */
  readonly revision: number;
}

export interface ManagedObject {
  readonly id: string;
  readonly properties: ReadonlyMap<string, XmlElement>;
}

const services = {
  rootFolder: 'Folder',
  propertyCollector: 'PropertyCollector',
  viewManager: 'ViewManager',
  sessionManager: 'SessionManager',
  authorizationManager: 'AuthorizationManager',
  licenseManager: 'LicenseManager',
} as const;

const rejected = 'rejected';
const objectsPerPage = 200;
const maxPages = 500;

export class VsphereClient {
  readonly transport: Transport;
  private readonly logins = pLimit(1);
  private content: XmlElement | undefined;
  private cookie: string | undefined;

  constructor(
    private readonly login: VsphereLogin,
    private readonly store: SessionStore,
  ) {
    this.transport = new Transport(login);
  }

  /** Checks that the server responds, without logging in. */
  async ping(): Promise<void> {
    const instance = { type: 'ServiceInstance', id: 'ServiceInstance' };
    [this.content] = (await this.post('RetrieveServiceContent', instance, [])).values;
  }

  async service(name: keyof typeof services): Promise<ObjectReference> {
    if (!this.content) await this.ping();
    return { type: services[name], id: childText(this.content, name) ?? '' };
  }

  call(
    method: string,
    target: ObjectReference,
    args: readonly string[] = [],
  ): Promise<readonly XmlElement[]> {
    return this.withSession(async (cookie) => (await this.post(method, target, args, cookie)).values);
  }

  /** Calls a method that returns a task, and waits for the result of the task. */
  async runTask(
    method: string,
    target: ObjectReference,
    args: readonly string[] = [],
    signal?: AbortSignal,
  ): Promise<string> {
    const [task] = await this.call(method, target, args);
    const finished = async () => {
      const info = await this.property({ type: 'Task', id: task?.text ?? '' }, 'info');
      if (!info) throw invalidResponse(method);
      return !['queued', 'running'].includes(childText(info, 'state') ?? '') && info;
    };
    const info = await waitUntil(finished, { intervalMs: 50, maxIntervalMs: 1000, signal });
    if (childText(info, 'state') === 'success') return childText(info, 'result') ?? '';
    const error = child(info, 'error');
    throw new VsphereFault(method, child(error, 'fault'), childText(error, 'localizedMessage'));
  }

  /** Omits the properties that are not set, and rejects if one cannot be read. */
  async properties(target: ObjectReference, paths: readonly string[]): Promise<ManagedObject['properties']> {
    const [object] = await this.retrieve(target.type, paths, [reference('obj', target)]);
    const fault = object && faultOf(object);
    if (fault) throw fault;
    return propertiesOf(object);
  }

  async property(target: ObjectReference, path: string): Promise<XmlElement | undefined> {
    return (await this.properties(target, [path])).get(path);
  }

  /** Lists the objects of a type in the whole inventory, or below `container`. */
  async list(type: string, paths: readonly string[], container?: ObjectReference): Promise<ManagedObject[]> {
    const [created] = await this.call('CreateContainerView', await this.service('viewManager'), [
      reference('container', container ?? (await this.service('rootFolder'))),
      element('type', type),
      element('recursive', 'true'),
    ]);
    const view = { type: 'ContainerView', id: created?.text ?? '' };
    try {
      const objects = await this.retrieve(type, paths, [
        reference('obj', view),
        element('skip', 'true'),
        element('selectSet', [element('type', view.type), element('path', 'view')], 'TraversalSpec'),
      ]);
      return objects.map((object) => ({
        id: childText(object, 'obj') ?? '',
        properties: propertiesOf(object),
      }));
    } finally {
      // The server also removes a view when the session ends.
      await this.call('DestroyView', view).catch(() => {});
    }
  }

  /** Sends a request for a file within the session. */
  async download(request: HttpRequest): Promise<IncomingMessage> {
    const send = (cookie: string) =>
      this.transport.send({ ...request, headers: { ...request.headers, cookie } });
    const cookie = await this.session();
    const response = await send(cookie);
    if (response.statusCode !== 401) return response;
    response.destroy();
    // Any call renews an expired session. A 401 for a missing privilege must not open another one.
    await this.property(await this.service('rootFolder'), 'name');
    return send(await this.session());
  }

  /** Returns the cookie of a session other than `expired`, and logs in if there is none. */
  session(expired?: string): Promise<string> {
    return this.logins(async () => {
      if (this.cookie !== undefined && this.cookie !== expired) return this.cookie;
      const { server, port, username } = this.login;
      const { folder, revision } = this.store;
      const account = JSON.stringify([server, port, username, revision]);
      const path = join(folder, 'session');
      const [storedAccount, stored] = readTextIfPresent(path)?.split('\n') ?? [];
      let result = storedAccount === account && stored !== expired ? stored : undefined;
      if (!result) {
        result = await this.logIn();
        await mkdir(folder, { recursive: true });
        await writeFileAtomic(path, `${account}\n${result}`, { mode: 0o600 });
      }
      if (result === rejected) throw this.rejection();
      this.cookie = result;
      return result;
    });
  }

  /**
   * Logs in at the user's request, even after a rejection. Success also lifts that rejection, because the password may
   * have been right while the account was locked. A failure leaves the stored session alone.
   */
  async checkLogin(): Promise<void> {
    const cookie = await this.logIn();
    if (cookie === rejected) throw this.rejection();
    await this.post('Logout', await this.service('sessionManager'), [], cookie);
    await rm(join(this.store.folder, 'session'), { force: true });
  }

  private rejection(): RyokanError {
    const { server, username } = this.login;
    return new RyokanError(
      'failed',
      msg`[vmware.loginRejected] the VMware server '${server}' rejected the login of '${username}'. To keep the account from being locked, the login is not retried until you enter the password of the storage again on this node`,
    );
  }

  private async logIn(): Promise<string> {
    const args = [element('userName', this.login.username), element('password', this.login.password)];
    try {
      const { cookies } = await this.post('Login', await this.service('sessionManager'), args);
      if (!cookies?.length) throw invalidResponse('Login');
      return cookies.map((cookie) => cookie.split(';')[0]).join('; ');
    } catch (error) {
      if (isFault(error, 'InvalidLogin')) return rejected;
      throw error;
    }
  }

  /** Tries up to three sessions: that of this process, the stored one, and a new one. */
  private async withSession<T>(work: (cookie: string) => Promise<T>): Promise<T> {
    let cookie: string | undefined;
    for (let attempt = 1; ; attempt++) {
      cookie = await this.session(cookie);
      try {
        return await work(cookie);
      } catch (error) {
        if (attempt === 3 || !isFault(error, 'NotAuthenticated')) throw error;
      }
    }
  }

  private async retrieve(
    type: string,
    paths: readonly string[],
    objectSet: readonly string[],
  ): Promise<XmlElement[]> {
    const collector = await this.service('propertyCollector');
    const propSet = element('propSet', [
      element('type', type),
      ...paths.map((path) => element('pathSet', path)),
    ]);
    return this.withSession(async (cookie) => {
      const objects: XmlElement[] = [];
      let method = 'RetrievePropertiesEx';
      let args = [
        element('specSet', [propSet, element('objectSet', objectSet)]),
        element('options', [element('maxObjects', String(objectsPerPage))]),
      ];
      for (let pages = 0; pages < maxPages; pages++) {
        const [page] = (await this.post(method, collector, args, cookie)).values;
        for (const object of children(page, 'objects')) {
          // After the session has expired, the call succeeds and reports each property as missing.
          const fault = faultOf(object);
          if (isFault(fault, 'NotAuthenticated')) throw fault;
          objects.push(object);
        }
        const token = childText(page, 'token');
        if (token === undefined) return objects;
        method = 'ContinueRetrievePropertiesEx';
        args = [element('token', token)];
      }
      throw invalidResponse(method);
    });
  }

  private async post(method: string, target: ObjectReference, args: readonly string[], cookie?: string) {
    const response = await this.transport.send({
      method: 'POST',
      path: '/sdk',
      headers: {
        'content-type': 'text/xml; charset=utf-8',
        soapaction: 'urn:vim25/6.5',
        ...(cookie ? { cookie } : {}),
      },
      body: encodeCall(method, target, args),
    });
    const chunks: Buffer[] = [];
    let length = 0;
    for await (const chunk of this.transport.body(response)) {
      length += chunk.length;
      if (length > maxResponseBytes) throw invalidResponse(method);
      chunks.push(chunk);
    }
    return {
      values: decodeResponse(method, Buffer.concat(chunks).toString()),
      cookies: response.headers['set-cookie'],
    };
  }
}

function faultOf(object: XmlElement): VsphereFault | undefined {
  const missing = child(object, 'missingSet');
  return (
    missing &&
    new VsphereFault(
      'RetrievePropertiesEx',
      child(child(missing, 'fault'), 'fault'),
      childText(missing, 'path'),
    )
  );
}

function propertiesOf(object: XmlElement | undefined): ManagedObject['properties'] {
  const properties = new Map<string, XmlElement>();
  for (const property of children(object, 'propSet')) {
    const value = child(property, 'val');
    if (value) properties.set(childText(property, 'name') ?? '', value);
  }
  return properties;
}
