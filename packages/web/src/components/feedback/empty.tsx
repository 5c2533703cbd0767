import { EmptyState, EmptyStateActions, EmptyStateBody, EmptyStateFooter } from '@patternfly/react-core';
import type { ComponentType, ReactNode } from 'react';
import { type FilteredList, useUnseen } from '../../api/visibility.ts';

/** Empty state that explains what would appear here and how to get started. */
export function Empty(props: {
  title: string;
  /** Use h1 if the empty state is the page's only content. */
  heading?: 'h1' | 'h2';
  icon?: ComponentType;
  children?: ReactNode;
  action?: ReactNode;
  /** Set this if the server filters the list by permissions. A user who may not see all of it is told so. */
  of?: FilteredList | undefined;
  /** The node, storage or guest to which the list is restricted. */
  within?: string | number | undefined;
}) {
  const unseen = useUnseen(props.of, props.within);
  const body = unseen?.advice ?? props.children;
  return (
    <EmptyState
      variant="sm"
      titleText={unseen?.title ?? props.title}
      headingLevel={props.heading ?? 'h2'}
      {...(props.icon ? { icon: props.icon } : {})}
    >
      {body ? <EmptyStateBody>{body}</EmptyStateBody> : null}
      {props.action ? (
        <EmptyStateFooter>
          <EmptyStateActions>{props.action}</EmptyStateActions>
        </EmptyStateFooter>
      ) : null}
    </EmptyState>
  );
}
