import { nodeTemperatures } from '@ryokan/api/methods/node/sensors.ts';
import { useCall } from '../../../api/query.ts';
import { Badge } from '../../../components/badge.tsx';
import { Facts, Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';

/** Shows the hottest sensor of each chip, because a CPU has one per core, and every sensor at its limit. */
export function TemperaturesPanel({ node }: { node: string }) {
  const t = useT();
  const format = useFormat();
  const query = useCall(nodeTemperatures, { node }, { everyMs: 30_000 });
  const sensors = (query.data ?? [])
    .map((row) => ({
      ...row,
      isHot: [row.high, row.critical].some((limit) => limit && row.celsius >= limit),
    }))
    .sort((a, b) => a.chip.localeCompare(b.chip) || b.celsius - a.celsius)
    .filter(({ chip, isHot }, index, all) => isHot || all[index - 1]?.chip !== chip);
  return (
    <Panel title={t('system.temperatures')}>
      <Loaded answer={query}>
        {() =>
          sensors.length === 0 ? (
            <p>{t('system.noSensors')}</p>
          ) : (
            <Facts
              rows={sensors.map(({ chip, sensor, celsius, isHot }) => [
                `${chip} (${sensor})`,
                <span key="value">
                  {`${format.number(celsius, 0)} °C `}
                  {isHot ? <Badge tone="warn">{t('system.tooHot')}</Badge> : null}
                </span>,
              ])}
            />
          )
        }
      </Loaded>
    </Panel>
  );
}
