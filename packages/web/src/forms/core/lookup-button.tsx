import { Button } from '@patternfly/react-core';
import { useMutation } from '@tanstack/react-query';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';

/** A button that fetches values for a form. Until there is a `result`, Enter presses it instead of submitting. */
export function LookupButton(props: {
  text: string;
  failed: string;
  disabled: boolean;
  result: string | undefined;
  run: () => Promise<void>;
}) {
  const { mutate, isPending, error } = useMutation({ mutationFn: props.run });
  return (
    <>
      {error ? <ErrorNotice title={props.failed} error={error} /> : null}
      <div className="ry-inline-action">
        <Button
          type={props.result ? 'button' : 'submit'}
          variant="secondary"
          isDisabled={props.disabled || isPending}
          isLoading={isPending}
          onClick={(event) => {
            event.preventDefault();
            mutate();
          }}
        >
          {props.text}
        </Button>
        <span className="ry-subtle" role="status">
          {props.result}
        </span>
      </div>
    </>
  );
}
