import type { StackService } from '@ryokan/api/methods/guests/stacks.ts';
import { Badge, type Tone } from '../../../components/badge.tsx';
import { DataTable, type RowActions } from '../../../components/tables/data-table.tsx';
import { type PlainKey, useT } from '../../../i18n/index.ts';

const states: Readonly<Record<StackService['state'], readonly [PlainKey, Tone]>> = {
  healthy: ['stack.healthy', 'good'],
  running: ['stack.running', 'good'],
  starting: ['stack.starting', 'info'],
  unhealthy: ['stack.unhealthy', 'bad'],
  restarting: ['stack.restarting', 'bad'],
  completed: ['stack.completed', 'quiet'],
  stopped: ['stack.stopped', 'bad'],
};

export const isFailing = ({ state }: StackService): boolean => states[state][1] === 'bad';

/** Compose does not say which ports serve HTTP. These well-known ones do not, so they get no link. */
const nonWebPorts = new Set([21, 22, 25, 53, 143, 389, 445, 465, 587, 993, 1883, 3306, 5432, 6379, 27017]);
const tlsPorts = new Set([443, 8443, 9443]);

/** Lets a long image name wrap after a slash. */
const withBreaks = (image: string) =>
  image.split(/(?<=\/)/).flatMap((part, index) => [part, <wbr key={String(index)} />]);

export function ServiceTable(props: {
  services: readonly StackService[];
  menu: RowActions<StackService> | undefined;
}) {
  const t = useT();
  return (
    <DataTable<StackService>
      inline
      wraps
      label={t('stack.services')}
      rows={props.services}
      rowKey={({ container }) => container}
      columns={[
        { key: 'name', title: t('stack.service'), width: '16%', render: ({ name }) => name },
        { key: 'state', title: t('column.status'), width: '20%', render: (row) => <State service={row} /> },
        { key: 'ports', title: t('stack.ports'), render: (row) => <Ports service={row} /> },
        {
          key: 'image',
          title: t('app.image'),
          width: '24%',
          wide: true,
          render: ({ image }) => withBreaks(image),
        },
      ]}
      {...(props.menu ? { menu: props.menu } : {})}
      empty={<p>{t('stack.noServices')}</p>}
    />
  );
}

function State({ service }: { service: StackService }) {
  const t = useT();
  const { state, 'exit-code': code } = service;
  const [label, tone] = states[state];
  return (
    <Badge tone={tone} busy={state === 'starting'}>
      {state === 'stopped' && code ? t('stack.exited', { code }) : t(label)}
    </Badge>
  );
}

function Ports({ service: { ports } }: { service: StackService }) {
  const t = useT();
  if (ports.length === 0) return <span className="ry-subtle">–</span>;
  return (
    <ul className="ry-id-list">
      {ports.map(({ port, target, proto, address }) => (
        <li key={`${address} ${port}/${proto}`}>
          {address && proto === 'tcp' && !nonWebPorts.has(target) ? (
            <a
              className="ry-id"
              href={`${tlsPorts.has(target) ? 'https' : 'http'}://${address}/`}
              target="_blank"
              rel="noreferrer"
            >
              {address}
            </a>
          ) : (
            <span className="ry-id">{address ?? t('stack.portOfGuest', { port })}</span>
          )}{' '}
          <span className="ry-subtle">{`→\u00a0${target}/${proto}`}</span>
        </li>
      ))}
    </ul>
  );
}
