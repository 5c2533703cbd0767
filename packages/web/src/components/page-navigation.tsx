/** Navigation between the views of one object: a tab bar, or a grouped side navigation for many views. */
import { type RefObject, useEffect, useId, useRef, useState } from 'react';
import { NavLink } from 'react-router';
import { useT } from '../i18n/index.ts';

export interface PageTab {
  readonly key: string;
  readonly title: string;
  /** Heading under which the side navigation lists the tab. Tabs without a group come first. */
  readonly group?: string;
}

interface NavigationProps {
  readonly basePath: string;
  readonly tabs: readonly PageTab[];
  readonly tab: string;
}

/** Assigns the tabs to a group, and drops those that a condition has replaced with `false`. */
export function tabGroup(group: string | undefined, tabs: readonly (PageTab | false)[]): PageTab[] {
  return tabs.filter((tab) => tab !== false).map((tab) => (group === undefined ? tab : { ...tab, group }));
}

export function TabBar({ basePath, tabs, tab }: NavigationProps) {
  const t = useT();
  const bar = useOpenTabInView(tab);
  return (
    <nav ref={bar} className="ry-tabs" aria-label={t('nav.tabs')}>
      <ul>
        {tabs.map(({ key, title }) => (
          <li key={key}>
            <NavLink to={`${basePath}/${key}`}>{title}</NavLink>
          </li>
        ))}
      </ul>
    </nav>
  );
}

/** On small screens, the links fold away behind a button that names the open view. */
export function SideNavigation({ basePath, tabs, tab }: NavigationProps) {
  const t = useT();
  const id = useId();
  const toggle = useRef<HTMLButtonElement>(null);
  const nav = useOpenTabInView(tab);
  // Remember where the list was unfolded, so that any navigation folds it again.
  const [unfoldedAt, setUnfoldedAt] = useState<string>();
  if (unfoldedAt !== undefined && unfoldedAt !== tab) setUnfoldedAt(undefined);
  const unfolded = unfoldedAt === tab;
  const fold = () => {
    if (unfolded) toggle.current?.focus();
    setUnfoldedAt(undefined);
  };
  const current = tabs.find(({ key }) => key === tab);
  const groups = [...new Set(tabs.map(({ group }) => group))];
  return (
    <nav
      ref={nav}
      className="ry-side-nav"
      aria-label={t('nav.tabs')}
      onKeyDown={(event) => event.key === 'Escape' && fold()}
    >
      <button
        ref={toggle}
        type="button"
        className="ry-side-nav-toggle"
        aria-expanded={unfolded}
        aria-controls={id}
        onClick={() => setUnfoldedAt(unfolded ? undefined : tab)}
      >
        {current?.group ? <span className="ry-side-nav-trail">{current.group} / </span> : null}
        {current?.title ?? t('nav.tabs')}
      </button>
      <div id={id} className="ry-side-nav-groups">
        {groups.map((group, at) => (
          <div key={group ?? ''}>
            {group ? <p id={`${id}-${at}`}>{group}</p> : null}
            <ul aria-labelledby={group ? `${id}-${at}` : undefined}>
              {tabs
                .filter((entry) => entry.group === group)
                .map(({ key, title }) => (
                  <li key={key}>
                    <NavLink to={`${basePath}/${key}`} onClick={fold}>
                      {title}
                    </NavLink>
                  </li>
                ))}
            </ul>
          </div>
        ))}
      </div>
    </nav>
  );
}

/** Scrolls the link of the open view into sight: sideways in a tab bar, down in a side navigation. */
function useOpenTabInView(tab: string): RefObject<HTMLElement | null> {
  const nav = useRef<HTMLElement>(null);
  useEffect(() => {
    const open = nav.current?.querySelector(`a[href$="/${CSS.escape(tab)}"]`);
    if (!nav.current || !open) return;
    const [outer, link] = [nav.current.getBoundingClientRect(), open.getBoundingClientRect()];
    nav.current.scrollLeft += link.x + link.width / 2 - (outer.x + outer.width / 2);
    nav.current.scrollTop += Math.max(0, link.bottom - outer.bottom) + Math.min(0, link.top - outer.top);
  }, [tab]);
  return nav;
}
