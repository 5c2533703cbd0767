import { useT } from '../i18n/index.ts';
import { Badge } from './badge.tsx';

/** The result of a boot test, as a button that opens its details. */
export function BootTestBadge(props: {
  test: { readonly problem?: string } | undefined;
  onOpen: () => void;
}) {
  const t = useT();
  if (!props.test) return <span className="ry-subtle">–</span>;
  const hasPassed = props.test.problem === undefined;
  return (
    <button type="button" className="ry-link" onClick={props.onOpen}>
      <Badge tone={hasPassed ? 'good' : 'bad'}>{t(hasPassed ? 'bootTest.passed' : 'bootTest.failed')}</Badge>
    </button>
  );
}
