/** Selects the exporter for a section of `status.cfg`. */
import type { MetricServerType } from '@ryokan/api/methods/cluster/metric-servers.ts';
import { type ServerSection, settingsOf } from './config.ts';
import type { Exporter, ServerSettings } from './exporter.ts';
import { graphiteExporter } from './graphite.ts';
import { influxdbExporter } from './influxdb.ts';
import { opentelemetryExporter } from './opentelemetry.ts';

const exporters: Readonly<Record<MetricServerType, (settings: ServerSettings) => Exporter>> = {
  graphite: graphiteExporter,
  influxdb: influxdbExporter,
  opentelemetry: opentelemetryExporter,
};

/** Throws a ParameterError if an option is invalid. Opens no connection. */
export const exporterOf = (section: ServerSection, credential: string | undefined): Exporter =>
  exporters[section.type](settingsOf(section, credential));
