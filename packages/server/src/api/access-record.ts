/** Builds the access log record of a request. Query values pass the same filter as in the audit log. */
import type { AccessRecord } from '../node/logs/access-log.ts';
import { type CallAuditInfo, withoutSecrets } from './audit-trail.ts';
import type { HttpReply } from './reply.ts';
import type { RequestHead } from './request.ts';

const maxPathLength = 512;

export function accessRecord(
  head: RequestHead,
  trail: CallAuditInfo,
  reply: HttpReply,
  key: Buffer,
): AccessRecord {
  const { method, params, user } = trail;
  const mark = head.url.indexOf('?');
  const isForwarded = reply.forward !== undefined;
  return {
    time: Math.floor(Date.now() / 1000),
    client: (trail.remote || head.remote).replace(/^::ffff:(?=\d+\.)/, '') || undefined,
    user: user || undefined,
    method: head.method,
    // The target of a CONNECT request contains a ticket.
    path:
      head.method === 'CONNECT'
        ? '-'
        : head.url.slice(0, mark < 0 ? undefined : mark).slice(0, maxPathLength),
    group: method && `/api2/json${method.path}`,
    query: mark >= 0 && method && params ? withoutSecrets(method, queryOf(head, trail), key) : undefined,
    status: isForwarded ? undefined : reply.status,
    size: isForwarded || reply.stream || reply.file || reply.relay ? undefined : reply.body.length,
  };
}

/** Unknown names are left out, because a mistyped query can have a secret in place of a name. */
function queryOf({ url }: RequestHead, { method, params = {} }: CallAuditInfo): Record<string, unknown> {
  const names = url
    .slice(url.indexOf('?') + 1)
    .split(/[&;]/)
    .map((pair) => pair.split('=', 1)[0] ?? '');
  const known = names.filter(
    (name) => Object.hasOwn(method?.params.properties ?? {}, name) && name in params,
  );
  return Object.fromEntries(known.map((name) => [name, params[name]]));
}
