/**
 * How each member of etcd is: asked one by one, so that one that does not answer takes nothing from the others. Works without
 * a quorum.
 */
import * as http from 'node:http';
import * as https from 'node:https';
import type { TLSSocket } from 'node:tls';
import { messageOf } from '@ryokan/api/errors.ts';
import type { EtcdTls } from '../../config-store/etcd/client.ts';
import { toNumber } from '../../config-store/etcd/wire.ts';
import { type Histogram, readMetrics, since, upTo } from './metrics.ts';

/** Times in milliseconds, sizes in bytes. */
export interface MemberHealth {
  readonly name: string;
  readonly url: string;
  /** Why there is nothing else about it. */
  readonly failure?: string;
  readonly state?: MemberState;
}

export interface MemberState {
  readonly id: string;
  readonly version: string;
  /** ID of the leader that it follows; `0`: none. */
  readonly leader: string;
  readonly isLearner: boolean;
  /** Last change that it has taken over. */
  readonly applied: number;
  /** Of the database as a file, and what of it is in use. */
  readonly size: number;
  readonly used: number;
  readonly quota: number;
  /** From this node and back. */
  readonly roundTrip: number;
  /** Time in which 99 of 100 writes reached the disk in the last minutes; undefined when there were none. */
  readonly fsync?: number;
  /** When its certificate expires, in seconds since the epoch. */
  readonly certificateExpiry?: number;
  /** Alarms that it has raised: `NOSPACE`, `CORRUPT`. */
  readonly alarms: readonly string[];
}

/** What a member is asked by. */
export interface MemberAddress {
  readonly name: string;
  readonly url: string;
}

/** etcd's own default; used when it does not say. */
const defaultQuota = 2 * 1024 ** 3;
const patience = 1500;
/** Over how long the times of writes are collected (ms). */
const window = 5 * 60_000;

interface Sample {
  readonly time: number;
  readonly fsync: Histogram;
}

interface StatusAnswer {
  readonly header?: { readonly member_id?: string };
  readonly version?: string;
  readonly leader?: string;
  readonly raftAppliedIndex?: string;
  readonly dbSize?: string;
  readonly dbSizeInUse?: string;
  readonly isLearner?: boolean;
  readonly errors?: readonly string[];
}

export class EtcdHealth {
  /** Earlier figures of each member by its URL, oldest first. */
  private readonly samples = new Map<string, Sample[]>();

  constructor(private readonly tls: () => EtcdTls | undefined) {}

  async look(members: readonly MemberAddress[]): Promise<MemberHealth[]> {
    const secure = members.some(({ url }) => url.startsWith('https:'));
    const agent = secure
      ? new https.Agent({ keepAlive: true, ...this.tls() })
      : new http.Agent({ keepAlive: true });
    try {
      return await Promise.all(members.map((member) => this.lookAt(member, agent)));
    } finally {
      agent.destroy();
    }
  }

  private async lookAt(member: MemberAddress, agent: http.Agent): Promise<MemberHealth> {
    try {
      const metrics = readMetrics((await ask(member.url, '/metrics', agent)).text);
      // The connection is there by now, so this is the way there and back.
      const { text, time, expiry } = await ask(member.url, '/v3/maintenance/status', agent, '{}');
      const status = JSON.parse(text) as StatusAnswer;
      const fsync = this.recent(member.url, metrics.fsync);
      return {
        ...member,
        state: {
          id: status.header?.member_id ?? '0',
          version: status.version ?? '',
          leader: status.leader ?? '0',
          isLearner: status.isLearner === true,
          applied: toNumber(status.raftAppliedIndex),
          size: toNumber(status.dbSize),
          used: toNumber(status.dbSizeInUse),
          quota: metrics.quota ?? defaultQuota,
          roundTrip: time,
          ...(fsync === undefined ? {} : { fsync }),
          ...(expiry === undefined ? {} : { certificateExpiry: expiry }),
          alarms: (status.errors ?? []).flatMap((error) => /alarm:(\w+)/.exec(error)?.[1] ?? []),
        },
      };
    } catch (error) {
      return { ...member, failure: messageOf(error) };
    }
  }

  /** 99th percentile of the writes since the oldest sample that is kept (ms). */
  private recent(url: string, fsync: Histogram): number | undefined {
    const now = Date.now();
    const before = (this.samples.get(url) ?? []).filter(({ time }) => time > now - window);
    const last = before.at(-1);
    // Pages ask every few seconds: a sample for each would say nothing new.
    if (!last || now - last.time > window / 10) this.samples.set(url, [...before, { time: now, fsync }]);
    const seconds = upTo(since(fsync, before[0]?.fsync), 0.99);
    return seconds === undefined ? undefined : seconds * 1000;
  }
}

interface Answer {
  readonly text: string;
  readonly time: number;
  readonly expiry: number | undefined;
}

/** GET, or POST with a body. */
function ask(base: string, path: string, agent: http.Agent, body?: string): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const begin = performance.now();
    const options = { agent, method: body === undefined ? 'GET' : 'POST' };
    const sent = (base.startsWith('https:') ? https : http).request(new URL(path, base), options);
    const timer = setTimeout(() => sent.destroy(new Error('no answer in time')), patience);
    const fail = (error: Error) => {
      clearTimeout(timer);
      reject(error);
    };
    sent.on('error', fail);
    sent.on('response', (response) => {
      const expiry = expiryOf(response.socket as Partial<TLSSocket>);
      let text = '';
      response.setEncoding('utf8');
      response.on('data', (chunk: string) => {
        text += chunk;
      });
      response.on('error', fail);
      response.on('end', () => {
        clearTimeout(timer);
        if (response.statusCode !== 200) reject(new Error(`${path}: HTTP status ${response.statusCode}`));
        else resolve({ text, time: performance.now() - begin, expiry });
      });
    });
    sent.end(body);
  });
}

function expiryOf(socket: Partial<TLSSocket>): number | undefined {
  const until = socket.getPeerCertificate?.().valid_to;
  return until === undefined ? undefined : Math.floor(Date.parse(until) / 1000);
}
