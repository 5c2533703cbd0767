/** Controls for actions that only root@pam may take, regardless of privileges. */
import { Button, type ButtonProps } from '@patternfly/react-core';
import { useId } from 'react';
import { useSession } from '../api/session.ts';
import { useT } from '../i18n/index.ts';
import { CodeBlock } from './code-block.tsx';
import './root-button.css';

const command = 'sudo ryokan login-link';

export const useIsRoot = (): boolean => useSession()?.username === 'root@pam';

/** Returns the check that blocks a form if it needs root@pam and another user is logged in. */
export function useRootChecks(needsRoot: boolean): { state: 'error'; text: string }[] {
  const t = useT();
  return useIsRoot() || !needsRoot ? [] : [{ state: 'error', text: `${t('loginLink.needed')} ${command}` }];
}

export function LoginLinkCommand() {
  return <CodeBlock title={useT()('loginLink.command')} text={command} />;
}

/**
 * A button that is disabled for all users but root@pam, and then names the command for logging in as root@pam.
 * If the page already explains this, pass the ID of that text as `aria-describedby`.
 */
export function RootButton(props: ButtonProps) {
  const t = useT();
  const id = useId();
  if (useIsRoot()) return <Button {...props} />;
  if (props['aria-describedby']) return <Button {...props} isAriaDisabled />;
  return (
    <span className="ry-root-button">
      <Button {...props} isAriaDisabled aria-describedby={id} />
      <span id={id} className="ry-subtle">
        {t('loginLink.needed')} <code>{command}</code>
      </span>
    </span>
  );
}
