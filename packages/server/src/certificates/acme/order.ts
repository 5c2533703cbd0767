/** Obtains a certificate from an ACME server (RFC 8555, section 7.4). */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Authorization } from 'acme-client';
import { createKey } from '../../cluster/pki/issuing.ts';
import { sectionValue } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { parseWebCertificate, type WebCertificate } from '../web-certificate.ts';
import { type AcmeClient, createCsr, withAcmeClient } from './client.ts';
import { addTxtRecord, removeTxtRecord } from './dns-challenge.ts';
import { serveHttpChallenges } from './http-challenge.ts';
import type { OrderPlan } from './node-config.ts';

const defaultValidationDelaySeconds = 30;

/** Orders a certificate with a new key. `replaces` identifies its predecessor, which lifts some rate limits. */
export function obtainCertificate(
  store: ConfigStore,
  plan: OrderPlan,
  task: TaskContext,
  replaces?: string,
): Promise<WebCertificate> {
  const names = plan.domains.map(({ domain }) => domain);
  task.log(msg`[certificate.ordering] Ordering a certificate for ${names.join(', ')}`);
  return withAcmeClient(store, plan.account, task.signal, async (client) => {
    const request = { identifiers: names.map((value) => ({ type: 'dns', value })) };
    const renewal = { ...request, replaces };
    const order = await client.createOrder(renewal).catch((error: unknown) => {
      if (replaces === undefined || error instanceof RyokanError) throw error;
      // The server refuses a predecessor of another account, with other domains, or with an unfinished order.
      return client.createOrder(request);
    });
    // One domain at a time, because some DNS providers hold only one TXT record.
    for (const authorization of await client.getAuthorizations(order))
      if (authorization.status !== 'valid')
        await validateDomain({ store, client, task }, plan, authorization);
    const key = createKey();
    await client.waitForValidStatus(order);
    const finalized = await client.finalizeOrder(order, await createCsr(names, key));
    return parseWebCertificate(await client.getCertificate(finalized), key, 'acme');
  });
}

interface OrderContext {
  readonly store: ConfigStore;
  readonly client: AcmeClient;
  readonly task: TaskContext;
}

async function validateDomain(
  { store, client, task }: OrderContext,
  plan: OrderPlan,
  { identifier: { value: domain }, challenges }: Authorization,
): Promise<void> {
  const entry = plan.domains.find((candidate) => candidate.domain === domain);
  const isDns = entry?.plugin.type === 'dns';
  const type = isDns ? 'dns-01' : 'http-01';
  const challenge = challenges.find((candidate) => candidate.type === type);
  if (!entry || !challenge)
    throw new RyokanError(
      'failed',
      msg`[certificate.noChallenge] the ACME server does not offer the challenge ${type} for ${domain}`,
    );
  const value = await client.getChallengeKeyAuthorization(challenge);
  const record = { name: `_acme-challenge.${entry.alias ?? domain}`, value };
  if (isDns) {
    await addTxtRecord(store, entry.plugin, record, task);
    const seconds = Number(sectionValue(entry.plugin, 'validation-delay') ?? defaultValidationDelaySeconds);
    if (seconds > 0) task.log(msg`[certificate.waiting] Waiting ${seconds} s for the record to propagate`);
    await sleep(seconds * 1000, undefined, { signal: task.signal });
  }
  const closePort = isDns ? undefined : await serveHttpChallenges(new Map([[challenge.token, value]]));
  try {
    await client.completeChallenge(challenge);
    await client.waitForValidStatus(challenge);
  } catch (cause) {
    if (cause instanceof RyokanError) throw cause;
    const advice = isDns
      ? msg`[certificate.dnsAdvice] Check the DNS provider, or increase the validation delay of the plugin`
      : msg`[certificate.httpAdvice] Check that the domain resolves to this node and that all firewalls allow port 80`;
    throw new RyokanError(
      'failed',
      msg`[certificate.validationFailed] failed to validate ${domain}: ${textOf(cause)}. ${advice}`,
      { cause },
    );
  } finally {
    closePort?.();
  }
  task.log(msg`[certificate.validated] Validated ${domain}`);
  if (isDns) await removeTxtRecord(store, entry.plugin, record, task);
}
