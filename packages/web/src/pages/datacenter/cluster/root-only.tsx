import { CodeBlock } from '../../../components/code-block.tsx';
import { useT } from '../../../i18n/index.ts';

/** Tells users other than root@pam that an action requires root, and shows the commands to run on a node. */
export function RootOnly(props: {
  commands: readonly (readonly [title: string, command: string])[];
  /** Hint on where to get the values for the commands. */
  note?: string;
}) {
  const t = useT();
  return (
    <div className="ry-root-only">
      <p>{t('cluster.rootOnly')}</p>
      {props.commands.map(([title, command]) => (
        <CodeBlock key={command} title={title} text={command} />
      ))}
      {props.note ? <p className="ry-subtle">{props.note}</p> : null}
    </div>
  );
}
