/** The form of a metric server: which options it shows, and how its text becomes API parameters. */
import type { MetricServerType, metricServerOptions } from '@ryokan/api/methods/cluster/metric-servers.ts';
import type { PlainKey } from '../../../i18n/index.ts';
import { fromBase64, toBase64 } from '../../../util/base64.ts';

export type Option = keyof typeof metricServerOptions.properties;
/** The text of each field. Booleans are `0` or `1`, and an empty field selects the default. */
export type Draft = Readonly<Partial<Record<Option, string>>>;
export type OptionField = readonly [option: Option, label: PlainKey, placeholder?: string];

export const typeNames: Readonly<Record<MetricServerType, string>> = {
  influxdb: 'InfluxDB',
  graphite: 'Graphite',
  opentelemetry: 'OpenTelemetry',
};

export const newDrafts: Readonly<Record<MetricServerType, Draft>> = {
  influxdb: { port: '8086', influxdbproto: 'https' },
  graphite: { port: '2003', proto: 'tcp' },
  opentelemetry: { port: '4318' },
};

/** The API takes these options as JSON in base64. */
export const isJsonOption = (option: string): boolean =>
  option === 'otel-headers' || option === 'otel-resource-attributes';

const mtu: OptionField = ['mtu', 'metrics.mtu', '1500'];
const timeout: OptionField = ['timeout', 'metrics.timeout', '1'];

/** Returns the fields that have an effect with the selected protocol. */
export function fieldsOf(
  type: MetricServerType,
  draft: Draft,
): { basic: OptionField[]; advanced: OptionField[] } {
  if (type === 'graphite')
    return {
      basic: [
        ['proto', 'word.protocol'],
        ['path', 'word.path', 'proxmox'],
      ],
      advanced: [draft.proto === 'tcp' ? timeout : mtu],
    };
  if (type === 'opentelemetry')
    return {
      basic: [
        ['otel-protocol', 'word.protocol'],
        ['otel-path', 'word.path', '/v1/metrics'],
        ['otel-headers', 'metrics.headers', '{"Authorization": "Bearer …"}'],
        ...(draft['otel-protocol'] === 'http'
          ? []
          : [['otel-verify-ssl', 'word.verifyCertificate'] as const]),
      ],
      advanced: [
        ['otel-resource-attributes', 'metrics.attributes', '{"site": "tokyo"}'],
        ['otel-compression', 'metrics.compression'],
        ['otel-max-body-size', 'metrics.maxBodySize', '10000000'],
        ['otel-timeout', 'metrics.timeout', '5'],
      ],
    };
  const protocol: OptionField = ['influxdbproto', 'word.protocol'];
  if ((draft.influxdbproto ?? 'udp') === 'udp') return { basic: [protocol], advanced: [mtu] };
  return {
    basic: [
      protocol,
      ['organization', 'metrics.organization', 'proxmox'],
      ['bucket', 'metrics.bucket', 'proxmox'],
      ['token', 'word.token'],
      ...(draft.influxdbproto === 'http' ? [] : [['verify-certificate', 'word.verifyCertificate'] as const]),
    ],
    advanced: [
      ['api-path-prefix', 'metrics.pathPrefix'],
      ['max-body-size', 'metrics.maxBodySize', '25000000'],
      timeout,
    ],
  };
}

export function draftOf({
  type: _type,
  digest: _digest,
  ...options
}: Readonly<Record<string, unknown>>): Draft {
  return Object.fromEntries(
    Object.entries(options).map(([key, value]) => [
      key,
      isJsonOption(key) ? fromBase64(String(value)) : String(value),
    ]),
  );
}

/** Returns the input in the encoding of the API, without the fields that the selected protocol does not have. */
export function shownOptions(type: MetricServerType, draft: Draft): Readonly<Record<string, string>> {
  const { basic, advanced } = fieldsOf(type, draft);
  const shown = ['server', 'port', 'disable', ...[...basic, ...advanced].map(([option]) => option)];
  return Object.fromEntries(
    Object.entries(draft)
      .filter(([key]) => shown.includes(key))
      .map(([key, text]) => [key, isJsonOption(key) ? toBase64(text) : text]),
  );
}
