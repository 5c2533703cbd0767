/**
 * Checks the health of each etcd member. Members are queried individually, so an unresponsive member does not
 * affect the others. Works without quorum.
 */
import http from 'node:http';
import https from 'node:https';
import type { TLSSocket } from 'node:tls';
import { messageOf } from '@ryokan/api/errors.ts';
import type { EtcdTls } from '../../config-store/etcd/client.ts';
import { toNumber } from '../../config-store/etcd/wire.ts';
import { deadline } from '../../util/deadline.ts';
import { type Histogram, histogramDelta, histogramQuantile, readMetrics } from './metrics.ts';

/** Times are in ms and sizes in bytes. */
export interface MemberHealth {
  readonly name: string;
  readonly url: string;
  /** The reason why `state` is unavailable. */
  readonly failure?: string;
  readonly state?: MemberState;
}

export interface MemberState {
  readonly id: string;
  readonly version: string;
  /** ID of the leader that this member follows, or `0` if there is none. */
  readonly leader: string;
  readonly isLearner: boolean;
  /** Raft index of the last applied entry. */
  readonly applied: number;
  /** Size of the database file. `used` is the part that is in use. */
  readonly size: number;
  readonly used: number;
  readonly quota: number;
  /** Round-trip time from this node. */
  readonly roundTrip: number;
  /** 99th percentile of the fsync latency over the last few minutes. Undefined if there were no writes. */
  readonly fsync?: number;
  /** Expiry time of the member's certificate, in seconds since the epoch. */
  readonly certificateExpiry?: number;
  /** Active alarms, such as `NOSPACE` or `CORRUPT`. */
  readonly alarms: readonly string[];
}

/** Name and client URL of a member. */
export interface MemberAddress {
  readonly name: string;
  readonly url: string;
}

/** etcd's default quota, used if the member does not report one. */
const defaultQuota = 2 * 1024 ** 3;
const requestTimeout = deadline(1500, 'cpu');
/** Window over which the fsync latency is measured. */
const fsyncWindowMs = 5 * 60_000;

interface Sample {
  readonly time: number;
  readonly fsync: Histogram;
}

interface StatusResponse {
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
  /** Past samples for each member URL, oldest first. */
  private readonly samples = new Map<string, Sample[]>();

  constructor(private readonly tls: () => EtcdTls | undefined) {}

  async check(members: readonly MemberAddress[]): Promise<MemberHealth[]> {
    const secure = members.some(({ url }) => url.startsWith('https:'));
    const agent = secure
      ? new https.Agent({ keepAlive: true, ...this.tls() })
      : new http.Agent({ keepAlive: true });
    try {
      return await Promise.all(members.map((member) => this.checkMember(member, agent)));
    } finally {
      agent.destroy();
    }
  }

  private async checkMember(member: MemberAddress, agent: http.Agent): Promise<MemberHealth> {
    try {
      const metrics = readMetrics((await timedRequest(member.url, '/metrics', agent)).text);
      // The connection is already open, so the duration of this request is the round-trip time.
      const { text, time, expiry } = await timedRequest(member.url, '/v3/maintenance/status', agent, '{}');
      const status = JSON.parse(text) as StatusResponse;
      const fsync = this.recentFsyncP99(member.url, metrics.fsync);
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

  /** Returns the 99th percentile of the fsync latency in ms since the oldest retained sample. */
  private recentFsyncP99(url: string, fsync: Histogram): number | undefined {
    const now = Date.now();
    const before = (this.samples.get(url) ?? []).filter(({ time }) => time > now - fsyncWindowMs);
    const last = before.at(-1);
    // The UI polls every few seconds, which is too often to store a sample each time.
    if (!last || now - last.time > fsyncWindowMs / 10)
      this.samples.set(url, [...before, { time: now, fsync }]);
    const seconds = histogramQuantile(histogramDelta(fsync, before[0]?.fsync), 0.99);
    return seconds === undefined ? undefined : seconds * 1000;
  }
}

interface TimedResponse {
  readonly text: string;
  readonly time: number;
  readonly expiry: number | undefined;
}

/** Sends a GET request, or a POST if `body` is given. */
export function timedRequest(
  base: string,
  path: string,
  agent: http.Agent,
  body?: string,
): Promise<TimedResponse> {
  return new Promise((resolve, reject) => {
    const begin = performance.now();
    const options = { agent, method: body === undefined ? 'GET' : 'POST' };
    const httpRequest = (base.startsWith('https:') ? https : http).request(new URL(path, base), options);
    const timer = setTimeout(() => httpRequest.destroy(new Error('no answer in time')), requestTimeout.ms());
    const fail = (error: Error) => {
      clearTimeout(timer);
      reject(error);
    };
    httpRequest.on('error', fail);
    httpRequest.on('response', (response) => {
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
    httpRequest.end(body);
  });
}

function expiryOf(socket: Partial<TLSSocket>): number | undefined {
  const until = socket.getPeerCertificate?.().valid_to;
  return until === undefined ? undefined : Math.floor(Date.parse(until) / 1000);
}

/** Returns the name of the member that a majority reports as its leader. */
export function leaderOf(members: readonly MemberHealth[]): string | undefined {
  const leads = ({ state }: MemberHealth) =>
    state !== undefined &&
    members.filter((other) => other.state?.leader === state.id).length > members.length / 2;
  return members.find(leads)?.name;
}
