import { prometheusMetrics } from '@ryokan/api/methods/cluster/metric-servers.ts';
import { CodeBlock } from '../../../components/code-block.tsx';
import { useT } from '../../../i18n/index.ts';

const tokenCommands = `pveum user add prometheus@pve
pveum acl modify / --users prometheus@pve --roles PVEAuditor
pveum user token add prometheus@pve scrape --privsep 0`;

const scrapeConfig = (target: string) => `scrape_configs:
  - job_name: ryokan
    scheme: https
    metrics_path: /api2/json${prometheusMetrics.path}
    authorization:
      type: PVEAPIToken
      credentials: prometheus@pve!scrape=SECRET
    tls_config:
      ca_file: /etc/prometheus/ryokan-ca.pem
    static_configs:
      - targets: ['${target}']`;

/** Shows how to let Prometheus scrape this node. */
export function PrometheusHelp() {
  const t = useT();
  return (
    <div className="ry-summary">
      <p className="ry-span">{t('metrics.prometheusIntro')}</p>
      <div className="ry-span">
        <CodeBlock title={t('metrics.prometheusToken')} text={tokenCommands} />
      </div>
      <div className="ry-span">
        <CodeBlock title={t('metrics.prometheusConfig')} text={scrapeConfig(window.location.host)} />
      </div>
      <p className="ry-span">{t('metrics.prometheusRules')}</p>
    </div>
  );
}
