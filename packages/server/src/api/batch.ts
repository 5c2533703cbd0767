/** Runs the commands of `POST /nodes/{node}/execute`, and the requests of an undo, as API requests of the same caller. */
import { apiError, fillPath, type Params } from '@ryokan/api/client.ts';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { Method } from '@ryokan/api/method.ts';
import { nodeExecute } from '@ryokan/api/methods/node/system.ts';
import { type AnyText, msg, textsIn, withTexts } from '@ryokan/api/text.ts';
import { type Action, newActionId } from '../config-store/action.ts';
import { type NestedRequests, Reply } from './handler-table.ts';
import { failure, type HttpReply, jsonType } from './reply.ts';
import { nestsDeeperThan, type RequestHead } from './request.ts';

export interface BatchCommand {
  readonly method: string;
  /** Path segments, starting with `nodes`. */
  readonly fragments: readonly string[];
  readonly args: object;
}

/** Returned by a handler to make the dispatcher run these commands. */
export class BatchReply {
  constructor(readonly commands: readonly BatchCommand[]) {}
}

const maxNesting = 16;

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

function parseList(text: string): unknown {
  try {
    return nestsDeeperThan(Buffer.from(text), maxNesting) ? undefined : JSON.parse(text);
  } catch {
    // The parser's message quotes the text, which may contain a password.
    return undefined;
  }
}

/** Throws a parameter error unless every command is well-formed, so that no part of such a batch runs. */
export function parseCommands(node: string, text: string): BatchCommand[] {
  const invalid = () =>
    new ParameterError({
      commands: msg`[system.invalidBatch] must be a JSON array of objects with 'method' (GET, POST, PUT or DELETE), 'path' and optionally 'args'`,
    });
  const list = parseList(text);
  if (!Array.isArray(list)) throw invalid();
  return list.map((entry: unknown) => {
    const { method, path, args = {} } = isObject(entry) ? entry : {};
    if (typeof method !== 'string' || !/^(?:GET|POST|PUT|DELETE)$/.test(method)) throw invalid();
    if (typeof path !== 'string' || /\p{Surrogate}/u.test(path) || !isObject(args)) throw invalid();
    return { method, fragments: ['nodes', node, ...path.split('/').filter(Boolean)], args };
  });
}

export interface BatchRunner {
  methodOf(command: BatchCommand): Method | undefined;
  dispatch(head: RequestHead, body: Buffer): Promise<HttpReply>;
}

const needsOwnRequest = (method: Method): boolean =>
  method.transport !== undefined || method.id === nodeExecute.id || method.path.endsWith('/download');

const isPlainJson = (reply: HttpReply): boolean =>
  reply.contentType === jsonType && !reply.stream && !reply.relay && !reply.forward;

/** Returns `{status, data}` or `{status, message, errors}` for each command. `head` is that of the batch. */
export async function runBatch(
  { commands }: BatchReply,
  { remote, connectedAt, host, agent }: RequestHead,
  runner: BatchRunner,
): Promise<object[]> {
  const results: object[] = [];
  for (const command of commands) {
    const url = `/api2/json/${command.fragments.map(encodeURIComponent).join('/')}`;
    const head = { method: command.method, url, contentType: jsonType, remote, connectedAt, host, agent };
    const method = runner.methodOf(command);
    const reply =
      method && needsOwnRequest(method)
        ? undefined
        : await runner.dispatch(head, Buffer.from(JSON.stringify(command.args)));
    const { status, body } = reply && isPlainJson(reply) ? reply : refusal(command);
    const { data, ...error } = JSON.parse(body.toString('utf8')) as Record<string, unknown>;
    results.push(status === 200 ? { status, data } : { status, ...error });
  }
  return results;
}

/** Runs the requests of a handler as one action. Their warnings and notes become the warnings of the response. */
export async function runNested(
  nested: NestedRequests,
  { remote, connectedAt, host, agent, confirms }: RequestHead,
  dispatch: (head: RequestHead, body: Buffer, action: Action) => Promise<HttpReply>,
): Promise<Reply> {
  const id = newActionId();
  const warnings: AnyText[] = [];
  const data = await nested.run(async ({ method, params }, undo) => {
    const { path, rest } = fillPath(method.path, params as Params);
    const client = { remote, connectedAt, host, agent, confirms };
    const head = { method: method.verb, url: `/api2/json${path}`, contentType: jsonType, ...client };
    const reply = await dispatch(head, Buffer.from(JSON.stringify(rest)), {
      id,
      operation: method.id,
      ...undo,
    });
    if (reply.forward) throw new Error(`${method.id} is addressed to another node`);
    const text = reply.body.toString('utf8');
    if (reply.status !== 200) {
      const error = apiError(reply.status, reply.reason, text);
      throw Object.keys(error.texts).length > 0 ? new ParameterError(error.texts) : error;
    }
    const envelope = { warnings: [], notes: [], ...(JSON.parse(text) as { data: unknown }) };
    warnings.push(...textsIn(envelope, 'warnings'), ...textsIn(envelope, 'notes'));
    return envelope.data;
  });
  return new Reply(data, warnings.length > 0 ? withTexts({ warnings }) : {});
}

function refusal({ fragments }: BatchCommand): HttpReply {
  const path = `/${fragments.join('/')}`;
  const text = msg`[system.notInBatch] '${path}' cannot be part of a batch. Send it as a separate request`;
  return failure(new RyokanError('unsupported', text), 'json');
}
