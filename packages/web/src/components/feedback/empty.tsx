import { EmptyState, EmptyStateActions, EmptyStateBody, EmptyStateFooter } from '@patternfly/react-core';
import type { ComponentType, ReactNode } from 'react';

/** Empty state that explains what would appear here and how to get started. */
export function Empty(props: {
  title: string;
  /** Use h1 if the empty state is the page's only content. */
  heading?: 'h1' | 'h2';
  icon?: ComponentType;
  children?: ReactNode;
  action?: ReactNode;
}) {
  return (
    <EmptyState
      variant="sm"
      titleText={props.title}
      headingLevel={props.heading ?? 'h2'}
      {...(props.icon ? { icon: props.icon } : {})}
    >
      {props.children ? <EmptyStateBody>{props.children}</EmptyStateBody> : null}
      {props.action ? (
        <EmptyStateFooter>
          <EmptyStateActions>{props.action}</EmptyStateActions>
        </EmptyStateFooter>
      ) : null}
    </EmptyState>
  );
}
