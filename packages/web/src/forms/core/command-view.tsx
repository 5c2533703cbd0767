import { pveshCommand } from '@ryokan/api/command-line/pvesh-command.ts';
import type { ApiRequest } from '../../api/request.ts';
import { CodeBlock } from '../../components/code-block.tsx';
import { useT } from '../../i18n/index.ts';

/** Shows requests as shell commands. It receives only data, so it cannot send or change anything. */
export function CommandView({ requests }: { requests: readonly ApiRequest[] }) {
  const t = useT();
  const { text, variables } = pveshCommand(requests);
  if (text === '') return <p className="ry-command ry-subtle">{t('form.commandImpossible')}</p>;
  return (
    <div className="ry-command">
      <CodeBlock title={t('form.command')} text={text} />
      {variables.length > 0 ? (
        <p className="ry-subtle">{t('form.commandSecrets', { names: variables.join(', ') })}</p>
      ) : null}
    </div>
  );
}
