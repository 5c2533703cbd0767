import { CodeBlock } from '../../../components/code-block.tsx';
import { LoginLinkCommand } from '../../../components/root-button.tsx';
import { useT } from '../../../i18n/index.ts';

/** ID of the explanation, which describes the disabled buttons. */
export const rootOnlyId = 'cluster-root-only';

/** Tells users other than root@pam how to log in as root@pam, and which commands do the same on a node. */
export function RootOnly(props: {
  commands: readonly (readonly [title: string, command: string])[];
  /** Hint on where to get the values for the commands. */
  note?: string;
}) {
  const t = useT();
  return (
    <div className="ry-root-only">
      <p id={rootOnlyId}>{t('cluster.rootOnly')}</p>
      <LoginLinkCommand />
      <details>
        <summary>{t('cluster.rootCommands')}</summary>
        {props.commands.map(([title, command]) => (
          <CodeBlock key={command} title={title} text={command} />
        ))}
        {props.note ? <p className="ry-subtle">{props.note}</p> : null}
      </details>
    </div>
  );
}
