/** InfluxDB's line protocol, over UDP or the HTTP API of version 2. */
import { egressRequest } from '../../host/net/egress-request.ts';
import { type Exporter, packLines, type ServerSettings, sendTimeoutMs, testTimeoutMs } from './exporter.ts';
import { groupsOf, isFiniteNumber, nanoseconds, type Snapshot, type Values } from './snapshot.ts';
import { requireSuccess, sendRequest, serverUrl, udpExporter } from './transports.ts';

export function influxdbExporter(settings: ServerSettings): Exporter {
  const { influxdbproto: protocol = 'udp', organization = 'proxmox', bucket = 'proxmox' } = settings;
  if (protocol === 'udp') return udpExporter(settings, influxdbLines);
  const { token, timeout = 1, reach } = settings;
  const prefix = (settings['api-path-prefix'] ?? '').split('/').filter(Boolean).join('/');
  const url = (path: string) => serverUrl(protocol, settings, `${prefix}/${path}`);
  const writeUrl = url(`api/v2/write?${new URLSearchParams({ org: organization, bucket })}`);
  const request = {
    reach,
    verifyCertificates: settings['verify-certificate'],
    headers: {
      'content-type': 'text/plain; charset=utf-8',
      ...(token ? { authorization: `Token ${token}` } : {}),
    },
  };
  let adapt: ((body: Buffer) => Buffer) | undefined;
  return {
    retries: true,
    encode: (snapshot) => packLines(influxdbLines(snapshot), settings['max-body-size'] ?? 25_000_000),
    async send(bodies, signal) {
      const timeoutMs = sendTimeoutMs(timeout);
      const post = (body: Buffer) =>
        egressRequest(writeUrl, { ...request, method: 'POST', body, timeoutMs, signal });
      for (const body of bodies) {
        let response = await post(adapt?.(body) ?? body);
        if (response.status === 400 || response.status === 422) {
          const remedy = response.body.includes("'type', expected iox::column_type::field")
            ? withoutTypeTag
            : withoutTypeField;
          if (remedy !== adapt) response = await post(remedy(body));
          if (response.status < 300) adapt = remedy;
        }
        requireSuccess(response);
      }
    },
    async test() {
      await sendRequest(url('health'), { ...request, method: 'GET', timeoutMs: testTimeoutMs(timeout) });
    },
  };
}

const editSystemLines = (body: Buffer, unwanted: RegExp): Buffer =>
  Buffer.from(String(body).replace(/^system,.*/gm, (line) => line.replace(unwanted, '')));

/**
 * In Proxmox VE's measurement `system`, `type` is both a tag and a field, which InfluxDB 3 refuses. Dashboards may
 * query either, so the field is only omitted for a server that accepts a request without it after refusing it.
 */
const withoutTypeField = (body: Buffer): Buffer =>
  editSystemLines(body, /,type="[\w-]+"|(?<= )type="[\w-]+",/);

/** For a database in which the line of a container has already made `type` a field. */
const withoutTypeTag = (body: Buffer): Buffer => editSystemLines(body, /,type=[\w-]+(?= )/);

type Tags = Readonly<Record<string, string | number>>;

export function influxdbLines({ time, node, values, guests, storages }: Snapshot): string[] {
  const lines = (tags: Tags, object: Values) => objectLines(tagText(tags), object, nanoseconds(time));
  return [
    ...lines({ object: 'nodes', host: node }, values),
    ...guests.flatMap((guest) =>
      lines({ object: guest.type, vmid: guest.vmid, nodename: node, host: guest.name }, guest.values),
    ),
    ...storages.flatMap((storage) =>
      lines(
        { object: 'storages', nodename: node, host: storage.storage, type: storage.type },
        storage.values,
      ),
    ),
  ];
}

/** A nested object becomes a measurement of its own, and the level below it becomes the tag `instance`. */
function objectLines(tags: string, values: Values, time: string): string[] {
  const line = (series: string, object: Values) => {
    const fields = Object.entries(object).flatMap(([key, value]) => {
      // Without the suffix `i` every number is a float, so a value keeps its type when it gets a fraction.
      if (isFiniteNumber(value)) return `${escapeName(key)}=${value}`;
      return typeof value === 'string' && value !== '' ? `${escapeName(key)}=${quote(value)}` : [];
    });
    return fields.length > 0 ? [`${series} ${fields.join(',')} ${time}\n`] : [];
  };
  return [
    ...line(`system${tags}`, values),
    ...groupsOf(values).flatMap(([measurement, group]) => [
      ...line(`${measurement}${tags}`, group),
      ...groupsOf(group).flatMap(([instance, item]) =>
        line(`${measurement}${tags}${tagText({ instance })}`, item),
      ),
    ]),
  ];
}

const tagText = (tags: Tags): string =>
  Object.entries(tags)
    .map(([key, value]) => (value === '' ? '' : `,${key}=${escapeName(String(value))}`))
    .join('');

/** The protocol cannot express line breaks in a name, and servers disagree about backslashes. */
const escapeName = (name: string): string => name.replace(/[\\\p{Cc}]/gu, '_').replace(/[ ,=]/g, '\\$&');

const quote = (text: string): string => `"${text.replace(/\p{Cc}/gu, ' ').replace(/["\\]/g, '\\$&')}"`;
