import { useLayoutEffect, useRef, useState } from 'react';
import { Link } from 'react-router';
import { useResources } from '../../../api/hooks.ts';
import { isGuest, labelOf, pathOf, type Resource } from '../../../api/rows.ts';
import { useT } from '../../../i18n/index.ts';
import { type Interface, lowerDevicesOf, speedText } from './calls.ts';
import { useInterfaceType } from './interface-type.ts';
import './network.css';

/**
 * Diagram of the interfaces, with physical ports on the left and lines to the interfaces built on them. On
 * narrow screens, the boxes are stacked and list their lower devices by name instead.
 */
export function NetworkDiagram({ interfaces }: { interfaces: readonly Interface[] }) {
  const { rows } = useResources();
  const frame = useRef<HTMLDivElement>(null);
  const [lines, setLines] = useState('');
  useLayoutEffect(() => {
    const element = frame.current;
    if (!element) return;
    const observer = new ResizeObserver(() => setLines(linesIn(element, interfaces)));
    for (const observed of [element, ...element.querySelectorAll('li')]) observer.observe(observed);
    return () => observer.disconnect();
  }, [interfaces]);
  return (
    <div className="ry-network-picture">
      <div ref={frame}>
        <svg aria-hidden="true">
          <path d={lines} />
        </svg>
        <ol>
          {levelsOf(interfaces).map((level, at) => (
            <li key={level[0]?.iface ?? at}>
              <ul>
                {level.map((networkInterface) => (
                  <Box key={networkInterface.iface} entry={networkInterface} rows={rows} />
                ))}
              </ul>
            </li>
          ))}
        </ol>
      </div>
    </div>
  );
}

function Box({ entry, rows }: { entry: Interface; rows: readonly Resource[] }) {
  const t = useT();
  const typeText = useInterfaceType();
  const below = lowerDevicesOf(entry);
  const isPort = entry.type === 'eth' || entry.type === 'bond';
  const details = [
    entry.bond_mode === '802.3ad' ? 'LACP' : entry.bond_mode,
    isPort && entry.speed ? speedText(entry.speed) : undefined,
    entry.bridge_vlan_aware ? t('hostNetwork.vlanAware') : undefined,
    entry.exists && entry.carrier === 0 ? t('hostNetwork.noLink') : undefined,
    entry.lacp === undefined ? undefined : t('hostNetwork.activePorts', { ports: entry.lacp || '–' }),
  ].filter((text) => text !== undefined);
  const addresses = [entry.method === 'dhcp' ? 'DHCP' : entry.cidr, entry.cidr6].filter(
    (text) => text !== undefined,
  );
  return (
    <li
      data-iface={entry.iface}
      className={entry.active ? 'ry-network-box' : 'ry-network-box ry-network-off'}
    >
      <strong className="ry-id">{entry.iface}</strong>{' '}
      <span className="ry-subtle">
        {typeText(entry.type)} {entry['vlan-id']}
      </span>
      {below.length > 0 ? <div className="ry-id ry-network-below">← {below.join(', ')}</div> : null}
      {details.map((text) => (
        <div key={text}>{text}</div>
      ))}
      {addresses.map((text) => (
        <div key={text} className="ry-id">
          {text}
        </div>
      ))}
      {entry.guests?.length ? <Guests vmids={entry.guests} rows={rows} /> : null}
    </li>
  );
}

/** Maximum number of guests to list by name on a bridge. */
const maxListedGuests = 5;

function Guests({ vmids, rows }: { vmids: readonly number[]; rows: readonly Resource[] }) {
  const t = useT();
  const guests = vmids.slice(0, maxListedGuests).map((vmid) => {
    const row = rows.find((resource) => isGuest(resource) && resource.vmid === vmid);
    return (
      <li key={vmid}>
        {row ? <Link to={pathOf(row)}>{labelOf(row)}</Link> : <span className="ry-id">{vmid}</span>}
      </li>
    );
  });
  return (
    <>
      <div>{t('hostNetwork.guests', { count: vmids.length })}</div>
      <ul className="ry-network-guests">
        {guests}
        {vmids.length > maxListedGuests ? (
          <li className="ry-subtle">+{vmids.length - maxListedGuests}</li>
        ) : null}
      </ul>
    </>
  );
}

/**
 * Returns a single SVG path with a line from the right edge of each lower device to the left edge of the
 * interface built on it.
 */
function linesIn(frame: HTMLElement, interfaces: readonly Interface[]): string {
  const boxes = new Map(
    [...frame.querySelectorAll<HTMLElement>('[data-iface]')].map((box) => [box.dataset.iface, box]),
  );
  return interfaces
    .flatMap((upper) =>
      lowerDevicesOf(upper).map((part) => [boxes.get(part), boxes.get(upper.iface)] as const),
    )
    .map(([from, to]) => {
      if (!from || !to) return '';
      const [x, y] = [from.offsetLeft + from.offsetWidth, from.offsetTop + from.offsetHeight / 2];
      const [endX, endY] = [to.offsetLeft, to.offsetTop + to.offsetHeight / 2];
      const middle = (x + endX) / 2;
      return `M${x} ${y}C${middle} ${y} ${middle} ${endY} ${endX} ${endY}`;
    })
    .join('');
}

/**
 * Groups the interfaces into levels, so that each interface is on a higher level than the devices it is built
 * on. Within a level, interfaces are sorted by the position of those devices.
 */
function levelsOf(interfaces: readonly Interface[]): Interface[][] {
  const byName = new Map(interfaces.map((entry) => [entry.iface, entry]));
  const heightOf = (entry: Interface, path: readonly string[] = []): number => {
    if (path.includes(entry.iface)) return 0;
    const below = lowerDevicesOf(entry).flatMap((name) => byName.get(name) ?? []);
    return below.length === 0
      ? 0
      : 1 + Math.max(...below.map((part) => heightOf(part, [...path, entry.iface])));
  };
  const levels: Interface[][] = [];
  for (const entry of interfaces) {
    const height =
      entry.type === 'bridge' || entry.type === 'OVSBridge' ? Math.max(1, heightOf(entry)) : heightOf(entry);
    levels[height] ??= [];
    levels[height].push(entry);
  }
  const places = new Map<string, number>();
  const placeOf = (entry: Interface) =>
    Math.min(Number.MAX_SAFE_INTEGER, ...lowerDevicesOf(entry).map((part) => places.get(part) ?? Infinity));
  return levels
    .filter((level) => level !== undefined)
    .map((level) => {
      const sorted = [...level].sort((entry, other) => placeOf(entry) - placeOf(other));
      for (const { iface } of sorted) places.set(iface, places.size);
      return sorted;
    });
}
