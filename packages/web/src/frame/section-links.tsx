import { Link, useMatch } from 'react-router';
import { type PlainKey, useT } from '../i18n/index.ts';
import { datacenterTabs } from '../pages/datacenter/tabs.ts';

/** The title of each section, and its icon as a path on a 16 px grid. */
const sections: readonly (readonly [PlainKey, string])[] = [
  ['nav.overview', 'M2 2h5v7H2zM9.5 2H14v3H9.5zM9.5 7.5H14V14H9.5zM2 11.5h5V14H2z'],
  ['tab.guests', 'M1.5 2.5h13V11h-13zM5 13.8h6M8 11v2.8'],
  ['nav.images', 'M2 8a6 6 0 1 0 12 0A6 6 0 0 0 2 8M6.5 8a1.5 1.5 0 1 0 3 0 1.5 1.5 0 0 0-3 0'],
  ['tab.storage', 'M3 4a5 2 0 1 0 10 0A5 2 0 0 0 3 4v8a5 2 0 0 0 10 0V4M3 8a5 2 0 0 0 10 0'],
  ['nav.networks', 'M6 2h4v3H6zM2 11h4v3H2zM10 11h4v3h-4zM8 5v3M4 11V8h8v3'],
  ['nav.group.protection', 'M8 1.5l5.5 2V8c0 3-2.5 5.5-5.5 6.5C5 13.5 2.5 11 2.5 8V3.5zM6 8l1.5 1.5 3-3'],
  ['tab.cluster', 'M2 2.5h12v4H2zM2 9.5h12v4H2zM4.5 4.5h1M4.5 11.5h1'],
  ['nav.group.access', 'M5 5a3 3 0 1 0 6 0 3 3 0 0 0-6 0M2.5 14a5.5 4 0 0 1 11 0'],
  ['nav.group.activity', 'M1.5 8H4l2-5 4 10 2-5h2.5'],
  ['nav.group.settings', 'M2 4.5h7m3 0h2M9 2.5h3v4H9zM2 11.5h2m3 0h7M4 9.5h3v4H4z'],
];

/** Links to the first view of each section that the user may open. */
export function SectionLinks({ iconsOnly }: { iconsOnly: boolean }) {
  const t = useT();
  const tabs = datacenterTabs(t);
  const openKey = useMatch('/datacenter/:tab')?.params.tab;
  const open = tabs.find(({ key }) => key === openKey)?.group;
  return (
    <nav className="ry-section-links" aria-label={t('nav.datacenter')}>
      {sections.map(([name, icon]) => {
        const title = t(name);
        const first = tabs.find(({ group }) => group === title);
        return first ? (
          <Link
            key={name}
            to={`/datacenter/${first.key}`}
            aria-current={title === open || undefined}
            title={iconsOnly ? title : undefined}
          >
            <svg viewBox="0 0 16 16" width="16" height="16" aria-hidden>
              <path d={icon} />
            </svg>
            <span className={iconsOnly ? 'ry-hidden' : 'ry-ellipsis'}>{title}</span>
          </Link>
        ) : null;
      })}
    </nav>
  );
}
