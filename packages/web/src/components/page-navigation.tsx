/**
 * The navigation model of all objects: a list of views, each with its own URL, in groups. The groups of the
 * datacenter are the sections of the sidebar. Those of any other object are its tabs.
 */
import { useEffect, useRef } from 'react';
import { Link, useParams, useSearchParams } from 'react-router';

export interface PageTab {
  /** The end of the URL, such as `disks` or `disks?part=pools`. */
  readonly key: string;
  readonly title: string;
  /** Title of the group. Without one, the view forms a group of its own. */
  readonly group?: string;
  /** Lists the view only while it is open. Links still lead to it. */
  readonly unlisted?: boolean;
}

/** Assigns the views to a group, and drops those that a condition has replaced with `false`. */
export function tabGroup(group: string, tabs: readonly (PageTab | false)[]): PageTab[] {
  return tabs.filter((tab) => tab !== false).map((tab) => ({ ...tab, group }));
}

/** Returns the key in `pages` that the URL names, or '' if there is none. */
export function useOpenTab(pages: object): string {
  const { tab = '' } = useParams();
  const part = useSearchParams()[0].get('part');
  return [`${tab}?part=${part}`, tab].find((key) => Object.hasOwn(pages, key)) ?? '';
}

export function TabBar(props: {
  label: string;
  /** The part of each URL before the key. */
  prefix: string;
  tabs: readonly PageTab[];
  tab: string | undefined;
  isSecondary?: boolean;
}) {
  const { tab } = props;
  const bar = useRef<HTMLElement>(null);
  // A phone scrolls the bar sideways, so center the open tab.
  useEffect(() => {
    const open = bar.current?.querySelector('[aria-current]');
    if (!tab || !bar.current || !open) return;
    const [outer, link] = [bar.current.getBoundingClientRect(), open.getBoundingClientRect()];
    bar.current.scrollLeft += link.x + link.width / 2 - (outer.x + outer.width / 2);
  }, [tab]);
  return (
    <nav ref={bar} className={props.isSecondary ? 'ry-tabs ry-subtabs' : 'ry-tabs'} aria-label={props.label}>
      <ul>
        {props.tabs.map(({ key, title }) => (
          <li key={key}>
            <Link to={props.prefix + key} aria-current={key === tab ? 'page' : undefined}>
              {title}
            </Link>
          </li>
        ))}
      </ul>
    </nav>
  );
}
