/** Requests a URL in every round of the checks, so that an outside monitor notices when the requests stop. */
import { ParameterError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { datacenterOption } from '../config-store/documents/datacenter-options.ts';
import { type ConfigStore, update } from '../config-store/store.ts';
import { finding, type HealthCheck } from '../host/health-check.ts';
import { type EgressPolicy, egressConnectOptions } from '../host/net/egress-policy.ts';
import { egressRequest } from '../host/net/egress-request.ts';
import { unsavedNotifications } from '../notifications/queue.ts';

interface Heartbeat {
  readonly url: string;
  /** The policy of the user who entered the URL. */
  readonly reach: EgressPolicy;
}

const path = catalog.healthHeartbeat.path();
const read = (store: ConfigStore) => catalog.healthHeartbeat.as<Heartbeat>().parse(store.get(path)?.text);

/** Omits the rest of the URL, which usually contains a token. */
export function heartbeatStatus(store: ConfigStore): { server?: string } {
  const heartbeat = read(store);
  return heartbeat ? { server: new URL(heartbeat.url).origin } : {};
}

/** Undefined turns the heartbeat off. */
export async function setHeartbeat(
  store: ConfigStore,
  heartbeat: Heartbeat | undefined,
  author: string,
): Promise<void> {
  if (heartbeat) {
    const { url, reach } = heartbeat;
    if (!/^https?:\/\/\S+$/i.test(url) || !URL.canParse(url))
      throw new ParameterError({
        url: msg`[health.heartbeatUrl] expected a URL that starts with http:// or https://`,
      });
    egressConnectOptions(new URL(url).hostname, reach);
  }
  await update(store, path, () => (heartbeat ? `${JSON.stringify(heartbeat)}\n` : null), { author });
}

export const heartbeatCheck = (store: ConfigStore, node: string, dataFolder: string): HealthCheck => ({
  id: 'heartbeat',
  // Slightly longer than a round: it is due in each round, but a request for the findings sends nothing.
  intervalMs: 61_000,
  inputs: () => String(store.get(path)?.revision),
  async run() {
    const heartbeat = read(store);
    if (!heartbeat) return [];
    // sendmail needs the system disk. If both have failed, silence is the only alert that is left.
    const evidence = unsavedNotifications(dataFolder).some(({ attempts = 0 }) => attempts > 0)
      ? msg`[health.heartbeatWithheld] It is withheld, because a notification can be neither delivered nor saved.`
      : await send(store, heartbeat, node);
    if (evidence === undefined) return [];
    const text = msg`[health.heartbeatFails] The heartbeat does not reach ${new URL(heartbeat.url).origin}.`;
    const remedy = msg`[health.heartbeatRemedy] Check the monitor, or correct its URL with 'ryokan health heartbeat enable'.`;
    return [finding('heartbeat', 'warning', text, { evidence, remedy, isCommon: true })];
  },
});

/** Returns the reason of a failure. */
function send(store: ConfigStore, { url, reach }: Heartbeat, node: string): Promise<AnyText | undefined> {
  const proxy = datacenterOption(store, 'http_proxy');
  return egressRequest(url.replaceAll('{node}', node), { method: 'GET', reach, proxy }).then(
    ({ status }) =>
      status < 300 ? undefined : msg`[notification.httpStatus] the server responded with status ${status}`,
    (error: unknown) => textOf(error),
  );
}
