/**
 * Test node for the storage handlers. It uses the real dispatcher and a real `dir` storage, and runs tasks in
 * the test process.
 */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { Ajv } from 'ajv';
import type { AccessControl } from '../../../../access/access-control.ts';
import { MemoryStore } from '../../../../config-store/memory-store.ts';
import { createLogger } from '../../../../host/log.ts';
import { dataPaths } from '../../../../host/paths.ts';
import type { Services } from '../../../../node/services.ts';
import { defaultStorageConfig } from '../../../../storage/core/config/storage-config.ts';
import { createStorageManager } from '../../../../storage/core/configured-storages.ts';
import { registerStorageUndos } from '../../../../storage/sources/uploads/undos.ts';
import { ClusterLog } from '../../../../tasks/cluster-log.ts';
import { NodeDb } from '../../../../tasks/node-db.ts';
import type { TaskContext } from '../../../../tasks/task.ts';
import type { TaskRow, Tasks } from '../../../../tasks/tasks.ts';
import { UndoTable, undoRecords } from '../../../../tasks/undo.ts';
import { Dispatcher } from '../../../dispatcher.ts';
import { HandlerTable } from '../../../handler-table.ts';
import type { UploadHead } from '../../../request.ts';
import { Router } from '../../../router.ts';
import { pruneHandlers } from '../../backup/prune.ts';
import { adoptionHandlers } from '../../migration/adoption.ts';
import { diskHandlers } from '../disks.ts';
import { storageHandlers } from '../storage.ts';
import { templateHandlers } from '../templates.ts';
import { volumeHandlers } from '../volumes.ts';

/** Privileges by user and ACL path. They are not inherited by child paths. */
export type TestPrivileges = Readonly<Record<string, Readonly<Record<string, readonly Privilege[]>>>>;

export interface TestTask {
  readonly upid: string;
  readonly lines: string[];
  status?: string;
  readonly abort: () => void;
  readonly ended: Promise<void>;
}

export interface TestResponse {
  readonly status: number;
  readonly reason: string;
  readonly data: unknown;
  readonly errors?: Readonly<Record<string, string>>;
}

export class Testbed {
  readonly root: string;
  readonly services: Services;
  readonly tasks: TestTask[] = [];
  private readonly table = new HandlerTable();
  private readonly dispatcher: Dispatcher;
  private readonly undos = new UndoTable();
  private readonly ajv = new Ajv({ strict: false, validateFormats: false });
  private readonly router: Router;

  private constructor(root: string, privilegesByUser: TestPrivileges) {
    this.root = root;
    const paths = dataPaths(root);
    const store = new MemoryStore();
    const log = createLogger('test', 'silent');
    this.services = {
      beforeStart: async () => {},
      beforeConfigRemoval: async () => {},
      settings: {
        node: 'pve1',
        listen: '127.0.0.1',
        port: 8006,
        accelerator: 'tcg',
        controlGroup: 'ryokan-pve1',
      },
      paths,
      store,
      membership: partial({}),
      log,
      access: accessOf(privilegesByUser),
      storage: createStorageManager({ store, paths, node: 'pve1', log }),
      tasks: this.inProcessTasks(),
      locks: { with: (_name, work) => work(), holder: () => undefined },
      clusterLog: new ClusterLog(new NodeDb(join(root, 'node.db'))),
    };
    registerStorageUndos(this.undos, paths.spool);
    storageHandlers(this.table, this.services);
    volumeHandlers(this.table, this.services);
    pruneHandlers(this.table, this.services);
    adoptionHandlers(this.table, this.services);
    diskHandlers(this.table, this.services);
    templateHandlers(this.table, this.services);
    this.router = new Router(this.table.all().map((entry) => entry.method));
    this.dispatcher = new Dispatcher(this.table, this.services);
  }

  static async make(privilegesByUser: TestPrivileges = {}): Promise<Testbed> {
    const root = await mkdtemp(join(tmpdir(), 'ryokan-storage-'));
    const paths = dataPaths(root);
    await mkdir(paths.spool);
    await mkdir(paths.run);
    const bed = new Testbed(root, privilegesByUser);
    await bed.services.store.commit([], [{ path: 'storage.cfg', text: defaultStorageConfig(paths) }]);
    return bed;
  }

  /** Calls the API as root@pam, or as `user` if given. */
  async call(
    method: string,
    path: string,
    params: Readonly<Record<string, unknown>> = {},
    options: { user?: string; upload?: UploadHead } = {},
  ): Promise<TestResponse> {
    const { user, upload } = options;
    const isQuery = method === 'GET' || method === 'DELETE';
    const query = new URLSearchParams();
    for (const [key, value] of Object.entries(params)) query.set(key, String(value));
    const head = {
      method,
      url: `/api2/json${path}${isQuery && query.size > 0 ? `?${query}` : ''}`,
      remote: '127.0.0.1',
      contentType: isQuery || upload ? undefined : 'application/json',
      authorization: user === undefined ? undefined : `PVEAPIToken=${user}`,
      upload,
    };
    const body = isQuery || upload ? Buffer.alloc(0) : Buffer.from(JSON.stringify(params));
    const reply = await this.dispatcher.dispatch(head, body, {
      trusted: user === undefined,
      signal: new AbortController().signal,
    });
    const { data, errors } = JSON.parse(reply.body.toString()) as TestResponse;
    if (reply.status === 200 && !upload) this.assertMatchesReturnSchema(method, path, data);
    return { status: reply.status, reason: reply.reason, data, ...(errors ? { errors } : {}) };
  }

  /** Throws if a response does not match the method's declared return schema. */
  private assertMatchesReturnSchema(verb: string, path: string, data: unknown): void {
    const fragments = path.split('/').filter((fragment) => fragment !== '');
    const returns = this.router.find(verb, fragments)?.method.returns;
    if (returns === undefined) throw new Error(`no method for ${verb} ${path}`);
    if (!this.ajv.validate(returns, data)) {
      throw new Error(`${verb} ${path} answers otherwise than declared: ${this.ajv.errorsText()}`);
    }
  }

  /** Calls a task method and waits for the task to finish. Throws if the call itself is rejected. */
  async task(...args: Parameters<Testbed['call']>): Promise<TestTask> {
    const response = await this.call(...args);
    const task = this.tasks.find((candidate) => candidate.upid === response.data);
    if (!task)
      throw new Error(`no task: ${response.status} ${response.reason} ${JSON.stringify(response.errors)}`);
    await task.ended;
    return task;
  }

  cleanup(): Promise<void> {
    return rm(this.root, { recursive: true });
  }

  private inProcessTasks(): Tasks {
    const find = (upid: string) => this.tasks.find((task) => task.upid === upid);
    return {
      start: async (method, params, taskUser, undo = []) => {
        const user = typeof taskUser === 'string' ? taskUser : 'root@pam';
        const entry = this.table.get(method.id);
        if (entry?.kind !== 'task') throw new Error(`${method.id} is no task`);
        const upid = `UPID:pve1:00000001:00000001:00000001:${method.task?.type}:${this.tasks.length}:${user}:`;
        const work = (task: TaskContext) => entry.handler.run(params, task);
        this.tasks.push(this.run(upid, user, work, [...undo]));
        return upid;
      },
      wait: async (upid, signal) => {
        const task = find(upid);
        const stopped = new Promise<never>((_, reject) => {
          signal?.addEventListener('abort', () => reject(new Error('waited too long')));
        });
        await Promise.race([task?.ended, stopped]);
        return { upid, status: task?.status } as TaskRow;
      },
      list: () => ({ rows: [], total: 0 }),
      get: () => undefined,
      log: async (upid) => ({ lines: find(upid)?.lines ?? [], total: 0 }),
      logTexts: async () => new Map(),
      stop: async (upid) => find(upid)?.abort(),
    };
  }

  private run(
    upid: string,
    user: string,
    work: (task: TaskContext) => Promise<void>,
    undos: { name: string; args: Readonly<Record<string, string | number>> }[],
  ): TestTask {
    const controller = new AbortController();
    const lines: string[] = [];
    let warnings = 0;
    const context: TaskContext = {
      upid,
      user,
      signal: controller.signal,
      log: (line) => lines.push(String(line)),
      warn: (line) => {
        warnings++;
        lines.push(`WARN: ${line}`);
      },
      progress: () => {},
      undo: (name, args) => undos.push({ name, args }),
      keep: () => undos.splice(0),
      rollBack: () => Promise.reject(new Error('storage tasks take back as a whole')),
    };
    const rollBack = async () => {
      await this.undos.runAll(undoRecords(undos), upid, (line) => lines.push(String(line)));
    };
    const task: TestTask = {
      upid,
      lines,
      abort: () => controller.abort(),
      ended: (async () => {
        await work(context).then(
          () => {
            task.status = warnings > 0 ? `WARNINGS: ${warnings}` : 'OK';
          },
          async (error: unknown) => {
            await rollBack();
            task.status = messageOf(error);
          },
        );
      })(),
    };
    return task;
  }
}

/** Returns a fake access control that treats the API token as the user name. */
function accessOf(privilegesByUser: TestPrivileges): AccessControl {
  const access: Partial<AccessControl> = {
    authenticate: ({ apiToken }) => ({ user: apiToken ?? '', isToken: false, isStillValid: () => true }),
    privileges: (user, path) => new Set(privilegesByUser[user]?.[path] ?? []),
  };
  return access as AccessControl;
}
