import { useT } from '../../../i18n/index.ts';
import { Sections } from '../section.tsx';
import { PrometheusHelp } from './prometheus-help.tsx';
import { MetricServers } from './servers.tsx';

/** Page for connecting monitoring systems. */
export default function MetricsPage() {
  const t = useT();
  return (
    <Sections
      label={t('tab.metrics')}
      sections={[
        { key: 'servers', title: t('metrics.servers'), content: <MetricServers /> },
        { key: 'prometheus', title: 'Prometheus', content: <PrometheusHelp /> },
      ]}
    />
  );
}
