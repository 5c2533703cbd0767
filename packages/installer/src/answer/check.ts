/** The checks of an answer that need no knowledge of the machine. */
import { isIp } from '@ryokan/api/ip-syntax.ts';
import { missing, type Problem, problem, type Result, resultOf } from '../problem.ts';
import { conform } from '../schema.ts';
import { alertProblems } from './alerts.ts';
import { type Answer, AnswerSchema } from './answer.ts';
import { diskProblems } from './check-disks.ts';
import { globalProblems, isDomainName } from './check-global.ts';
import { networkProblems } from './check-network.ts';

/** A recorded handshake lets an eavesdropper test guesses of the secret offline, so it must be long. */
const minSecretLength = 32;

/** Returns the answer in canonical form, or all its problems. */
export function checkAnswer(value: unknown): Result<Answer> {
  const checked = conform(AnswerSchema, value);
  if (!checked.ok) return checked;
  const answer = checked.value;
  return resultOf(answer, [
    ...globalProblems(answer.global),
    ...networkProblems(answer.network),
    ...diskProblems(answer['disk-setup']),
    ...hookProblems(answer),
    ...alertProblems(answer),
    ...(answer.cluster ? clusterProblems(answer.cluster) : []),
  ]);
}

function* hookProblems(answer: Answer): Iterable<Problem> {
  for (const table of ['post-installation-webhook', 'first-boot'] as const) {
    const { url, 'cert-fingerprint': fingerprint } = answer[table] ?? {};
    if (url !== undefined && !(/^https?:\/\/\S+$/i.test(url) && URL.canParse(url)))
      yield problem(
        `${table}.url`,
        'Expected a URL that starts with http:// or https://.',
        'http:// または https:// で始まる URL を指定してください。',
      );
    if (fingerprint !== undefined) yield* fingerprintProblems(`${table}.cert-fingerprint`, fingerprint);
  }
  const script = answer['first-boot'];
  if (script?.source === 'from-url' && script.url === undefined) yield missing('first-boot.url');
}

function* fingerprintProblems(field: string, fingerprint: string): Iterable<Problem> {
  if (!/^[0-9a-f]{64}$/i.test(fingerprint.replaceAll(':', '')))
    yield problem(
      field,
      'Expected a SHA-256 fingerprint: 32 pairs of hexadecimal digits.',
      'SHA-256 フィンガープリント (16 進数 2 桁が 32 組) を指定してください。',
    );
}

function* clusterProblems(cluster: NonNullable<Answer['cluster']>): Iterable<Problem> {
  const { address, token, fingerprint, name, nodes } = cluster;
  if ((name === undefined) === (fingerprint === undefined) || (name === undefined && nodes !== undefined))
    yield problem(
      'cluster',
      "Give either 'name' and 'nodes' to form a new cluster, or 'fingerprint' to join an existing one.",
      '新しいクラスタを作る場合は name と nodes を、既存のクラスタに参加する場合は fingerprint を、どちらか一方だけ指定してください。',
    );
  // The machines of a new cluster compare the address with their own, which a host name would not allow.
  if (!isIp(address) && !(name === undefined && isDomainName(address)))
    yield problem(
      'cluster.address',
      `'${address}' is not an IP address. Give the address of the first node, without a prefix length or port.`,
      `「${address}」は IP アドレスではありません。最初のノードのアドレスを、プレフィックス長やポートなしで指定してください。`,
    );
  if (fingerprint !== undefined) yield* fingerprintProblems('cluster.fingerprint', fingerprint);
  if (name !== undefined && (!isDomainName(name) || name.includes('.') || name.length > 15))
    yield problem(
      'cluster.name',
      'Use up to 15 letters, digits and hyphens.',
      '15 文字以内の英数字とハイフンで指定してください。',
    );
  if (token.length < minSecretLength || !/^[!-~]+$/.test(token))
    yield name === undefined
      ? problem(
          'cluster.token',
          "Expected the token that 'pvecm token' prints.",
          'pvecm token が表示するトークンを指定してください。',
        )
      : problem(
          'cluster.token',
          `Use at least ${minSecretLength} random characters without spaces, such as the output of 'openssl rand -hex 24'.`,
          `openssl rand -hex 24 の出力など、空白を含まない ${minSecretLength} 文字以上のランダムな文字列を指定してください。`,
        );
}
